"""Puts a proxy with its own pages before a client. Arguments: a class of drivers.py, and the port of a node's API."""

import contextlib
import http.client
import itertools
import socket
import socketserver
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import drivers
from kvd import Client, KvdError

PORT = int(sys.argv[2])
BODIES = {
    "text/html": "<h1>Please sign in</h1>",
    # This has every field that a client reads, but no schema.
    "application/json": '{"error": "condition_failed", "message": "", "outcome": "not_applied", "found": false, '
                        '"existed": true, "sum": "7", "lease": "0123456789abcdef", "fence": "1"}',
    "application/octet-stream": "",
}


class Page(NamedTuple):
    status: int
    media_type: str
    has_etag: bool
    forwards: bool

    @property
    def is_interim(self) -> bool:
        return self.status in (100, 102, 103)

    @property
    def precedes_answer(self) -> bool:
        return self.is_interim and self.forwards

    @property
    def is_outage(self) -> bool:
        """Whether a client repeats its request until the timeout."""
        return self.status == 502 or (self.is_interim and not self.forwards)

    def encode(self) -> bytes:
        body = "" if self.status < 200 or self.status in (204, 304) else BODIES[self.media_type]
        lines = [f"HTTP/1.1 {self.status} Page", f"Content-Type: {self.media_type}", "Location: /login"]
        lines += [f'ETag: "{"5" * 32}"'] if self.has_etag else []
        lines += ["Connection: upgrade", "Upgrade: other"] if self.status == 101 else []
        lines += [f"Content-Length: {len(body)}", "Connection: close"] if self.status >= 200 else []
        return "\r\n".join([*lines, "", body]).encode()


class Route:
    """A base URL of the proxy, with a key of its own. `pages` yields the page for each request, or None."""

    def __init__(self) -> None:
        self.key = uuid.uuid4().hex
        self.url = f"http://127.0.0.1:{proxy.server_address[1]}/{self.key}"
        self.pages: Any = itertools.repeat(None)
        self.ids: list[str] = []
        routes[self.key] = self


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            method, target, _ = self.rfile.readline().decode().split()
            headers = http.client.parse_headers(self.rfile)
            body = self.rfile.read(int(headers["Content-Length"]))
            _, key, path = target.split("/", 2)
            routes[key].ids.append(headers["Idempotency-Key"])
            page = next(routes[key].pages, None)
            if page and page.is_interim:
                self.wfile.write(page.encode() * 2)
            answer = b""
            if page is None or page.forwards:
                fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if name != "Connection")
                with socket.create_connection(("127.0.0.1", PORT)) as node:
                    node.sendall(f"{method} /{path} HTTP/1.1\r\n{fields}Connection: close\r\n\r\n".encode() + body)
                    answer = node.makefile("rb").read()
            self.wfile.write(answer if page is None or page.is_interim else page.encode())


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 1024


def outcome_of(*call: Any) -> Any:
    try:
        return driver.call(*call)
    except KvdError as error:
        return error


def check_methods(page: Page) -> None:
    route = Route()
    route.pages = itertools.repeat(page)
    key, timeout = route.key, 0.15 if page.is_outage else 30
    direct.put(key, "1")
    reads = [("get", [key], "1"), ("get", [key + "none"], None), ("get_many", [[key]], ["1"]), ("scan", [key], ["1"]),
             ("scan", [key + "none"], []), ("watch", [key], ["1"])]
    writes = [("put", [key + "put", "v"], ...), ("compare_and_set", [key + "set", None, "v"], True),
              ("add", [key, 1], 2), ("delete", [key], True), ("batch", [[{"op": "add", "key": key}]], True),
              ("lock", [key + "lock", 600], True), ("grant", [key + "lease", 600], True),
              ("register", [key + "web", 600], True)]
    for method, arguments, expected in reads + writes:
        result = outcome_of(route.url, timeout, method, *arguments)
        context = (page, method, result)
        if page.precedes_answer:
            record = direct.get(key + "put")
            assert result == (record and record.revision if expected is ... else expected), context
            continue
        assert isinstance(result, KvdError) and result.code != "condition_failed", context
        is_write = (method, arguments, expected) in writes
        if not page.is_outage:
            assert (result.code, result.status) == ("http_error", page.status), context
        # On a busy machine, the short timeout may end before the client has connected.
        if result.code != "unreachable":
            assert result.outcome == ("unknown" if is_write else None), context
    if not page.forwards:
        assert [record.text for record in direct.scan(key)] == ["1"], page


def check_holders(page: Page) -> None:
    """The pages begin while the client has a lock, a lease and a registration."""
    route = Route()
    lock, lease, web = (route.key + name for name in ("lock", "lease", "web"))
    with starting:
        for method, key in ("grant", lease), ("register", web), ("lock", lock):
            # A busy machine may be too slow for the first renewal.
            while outcome_of(route.url, 30, method, key, 2) is not True:
                time.sleep(0.2)
    route.pages = itertools.repeat(page)
    began = time.monotonic()
    with direct.lock(lock):
        assert driver.call(route.url, 30, "is_lost", lock), page
    time.sleep(max(0, began + 1.4 - time.monotonic()))
    assert driver.call(route.url, 30, "is_lost", lease) and driver.call(route.url, 30, "has_problem", web), page
    route.pages = itertools.repeat(None)
    for key in lock, lease, web:
        driver.call(route.url, 30, "release", key)


def check_running_watch(page: Page) -> None:
    route = Route()
    direct.put(route.key, "1")
    assert driver.call(route.url, 30, "watch", route.key) == ["1"]
    direct.put(route.key, "2")
    route.pages = iter([page, page])
    result = outcome_of(route.url, 30, "watch", route.key)
    assert result == ["2"] if page.is_outage else result.code == "http_error", (page, result)


def check_repeats() -> None:
    """Only one answer is replaced, so the repeat meets the effect of the first attempt."""
    route, page = Route(), Page(502, "text/html", False, True)
    route.pages = iter([page])
    assert driver.call(route.url, 30, "add", route.key, 1) == 1
    route.pages = iter([page])
    failure = outcome_of(route.url, 30, "lock", route.key + "lock", 60)
    assert (failure.code, failure.outcome) == ("condition_failed", "unknown")
    other = Route()
    route.pages = other.pages = iter([page._replace(status=404)])
    assert driver.call(f"{route.url} {other.url}", 30, "add", route.key, 1) == 2


def check_ids(clock_error: int) -> None:
    """Each first answer is lost. Only the first write needs a UUID, and so does the first one after a suspend."""
    route = Route()
    route.pages = itertools.cycle([Page(502, "text/html", False, True), None])
    driver.set_clock_error(clock_error)
    assert [driver.call(route.url, 30, "add", route.key, 1) for _ in range(3)] == [1, 2, 3]
    driver.set_clock_error(clock_error + 3600)
    assert driver.call(route.url, 30, "add", route.key, 1) == 4
    first, *timed, last = dict.fromkeys(route.ids)
    assert uuid.UUID(first) and uuid.UUID(last) and len(timed) == 2
    assert all(60 < int(each.split(":")[0]) / 1000 - time.time_ns() / 1e9 < 120 for each in timed), timed


routes: dict[str, Route] = {}
starting = threading.Semaphore(4)
direct = Client([f"http://127.0.0.1:{PORT}"], timeout=60)
driver = getattr(drivers, sys.argv[1])()
proxy = Proxy(("127.0.0.1", 0), Handler)
threading.Thread(target=proxy.serve_forever, daemon=True).start()
both = (False, True)
pages = list(itertools.starmap(Page, itertools.chain(
    itertools.product((103, 200, 302, 404, 502), ("text/html", "application/json"), both, both),
    itertools.product((100, 101, 102, 200, 204, 304, 412), ["application/octet-stream"], [True], both))))
with ThreadPoolExecutor(16) as pool:
    list(pool.map(check_methods, pages))
    for check in check_holders, check_running_watch:
        list(pool.map(check, [page for page in pages if not page.precedes_answer]))
check_repeats()
for seconds in -3600, 0, 3600:
    check_ids(seconds)
