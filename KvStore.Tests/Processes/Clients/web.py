"""Visits a shop that has the recipes of the manual. Arguments: "express" or "django", and the folder of the tools.

Three times, it prints "ready N", waits for a line while the test ends a node, and prints "done N".
"""

import http.client
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone

import kvd

framework, tools = sys.argv[1], pathlib.Path(sys.argv[2])
here = pathlib.Path(__file__).resolve().parent
kv = kvd.Client(timeout=60)


def start_shop(folder: pathlib.Path) -> "subprocess.Popen[str]":
    page = (here.parents[2] / "docs/reference/web-recipes.md").read_text()
    for code, name in re.findall(r"^```\w+\n((?:#|//) (\S+)\n.*?)^```$", page, re.MULTILINE | re.DOTALL):
        (folder / name).write_text(code)
    (folder / "node_modules").mkdir()
    (folder / "node_modules/kvd-client").symlink_to(here.parents[2] / "packaging/clients")
    for name in "express", "express-session":
        (folder / "node_modules" / name).symlink_to(tools / "express/node_modules" / name)
    program, file = ("node", "shop.mjs") if framework == "express" else (tools / "django-admin/bin/python", "shop.py")
    # Node would make a shared input non-blocking.
    return subprocess.Popen([program, shutil.copy(here / file, folder)], stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, text=True)


def visit(target: str, cookie: str = "") -> tuple[int, str, http.client.HTTPMessage]:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=90)
    connection.request("GET", target, headers={"Cookie": cookie, "Connection": "close"})
    response = connection.getresponse()
    return response.status, response.read().decode(), response.headers


def text_of(target: str, cookie: str) -> str:
    status, text, _ = visit(target, cookie)
    assert status == 200, (target, status, text)
    return text


def log_in() -> tuple[str, str]:
    """Returns the cookie, and the key of the session."""
    before = set(kv.scan("shop/sessions/"))
    cookie = visit("/login")[2]["Set-Cookie"].split(";")[0]
    [record] = set(kv.scan("shop/sessions/")) - before
    return cookie, record.key


def has_an_hour(key: str) -> bool:
    return timedelta(minutes=50) < kv.get(key).expires_at - datetime.now(timezone.utc) < timedelta(minutes=61)


def overtake(query: str, cookie: str, meanwhile: Callable[[], object]) -> int:
    """A request loads its session before `meanwhile`, and ends after it. Returns its status."""
    with ThreadPoolExecutor(1) as pool:
        slow = pool.submit(visit, "/cart?pause=1" + query, cookie)
        assert shop.stdout.readline() == "paused\n"
        try:
            meanwhile()
        finally:
            visit("/resume")
        return slow.result()[0]


def check_expiry() -> None:
    cookie, key = log_in()
    assert has_an_hour(key) and text_of("/cart", cookie) == "empty" and text_of("/cart", "") == "nobody"
    assert overtake("", cookie, lambda: text_of("/cart?item=newer", cookie)) == 200
    assert kv.expire(key, 600) and text_of("/cart", cookie) == "newer" and has_an_hour(key)
    renewed = visit("/login", cookie)[2]["Set-Cookie"].split(";")[0]
    assert text_of("/cart", renewed) == "newer" and text_of("/cart", cookie) == "nobody"


def check_longer_lifetime() -> None:
    cookie, key = log_in()
    assert overtake("", cookie, lambda: text_of("/remember", cookie)) == 200
    for _ in range(2):
        assert kv.get(key).expires_at - datetime.now(timezone.utc) > timedelta(days=29)
        assert text_of("/cart", cookie) == "empty"


def check_logout(query: str) -> None:
    cookie, key = log_in()
    status = overtake(query, cookie, lambda: text_of("/logout", cookie))
    assert status == (400 if framework == "django" and query else 200)
    assert text_of("/cart", cookie) == "nobody" and kv.get(key) is None


def check_rate_limit() -> None:
    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(visit, ["/limited"] * 8))
    assert sorted(status for status, _, _ in answers) == [200] * 3 + [429] * 5
    assert all(3000 < int(headers["Retry-After"]) <= 3600 for status, _, headers in answers if status == 429)
    [counter] = kv.scan("shop/rate/")
    kv.expire(counter.key, 900)
    assert 600 < int(visit("/limited")[2]["Retry-After"]) <= 900
    kv.delete(counter.key)
    assert text_of("/limited", "") == "admitted" and [visit("/other")[0] for _ in range(2)] == [200, 429]
    assert [kv.delete(counter.key) for counter in list(kv.scan("shop/rate/"))] == [True, True]


def check_loss_of_each_node() -> None:
    """The sessions are spread over the partitions, and the shop's own node is among those that end."""
    def shop_for(item: str, last: str, cookie: str) -> None:
        assert [text_of(target, cookie) for target in ("/cart", f"/cart?item={item}", "/cart")] == [last, item, item]

    cookies, last = [log_in()[0] for _ in range(8)], "empty"
    with ThreadPoolExecutor(8) as pool:
        for item in "012":
            print("ready", item, flush=True)
            input()
            list(pool.map(lambda cookie: shop_for(item, last, cookie), cookies))
            print("done", item, flush=True)
            last = item


with tempfile.TemporaryDirectory() as temporary, start_shop(pathlib.Path(temporary)) as shop:
    try:
        port = int(shop.stdout.readline())
        check_expiry()
        check_longer_lifetime()
        check_logout("")
        check_logout("&item=late")
        check_rate_limit()
        check_loss_of_each_node()
    finally:
        shop.kill()
