"""Checks the manual's guarantees through every client and listener (docs/internals/guarantees.md).

Arguments: the ports of each node as NATIVE,API,ETCD and joined by spaces, a function of this file, and its arguments.
"""

import itertools
import os
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import drivers
import listeners
from kvd import Client, KvdError

NODES = [ports.split(",") for ports in sys.argv[1].split()]
ETCD = f"{{etcd}}{uuid.uuid4().hex}/"
writer = Client([f"http://127.0.0.1:{NODES[0][1]}"])
pool = ThreadPoolExecutor(50)


class Interface:
    """Each call goes to the next node."""

    def __init__(self, driver: Any, port: int = 1) -> None:
        self.name = type(driver).__name__
        self._driver = driver
        self._addresses = itertools.cycle([f"{'http://' if port else ''}127.0.0.1:{node[port]}" for node in NODES])

    def __call__(self, method: str, *arguments: Any) -> Any:
        return self._driver.call(next(self._addresses), 30, method, *arguments)


HTTP, KVCTL, GATEWAY = Interface(listeners.Http()), Interface(listeners.Kvctl(), 0), Interface(listeners.Etcd(), 2)
CLIENTS = [Interface(driver()) for driver in (drivers.Blocking, drivers.Asyncio, drivers.Node)]
NATIVE = [HTTP, KVCTL, *CLIENTS]
ALL = [*NATIVE, GATEWAY]


def through(interfaces: Iterable[Interface], check: Callable[[Interface], object]) -> None:
    def run(kv: Interface) -> None:
        try:
            check(kv)
        except Exception as failure:
            raise AssertionError(f"through {kv.name}") from failure

    list(pool.map(run, interfaces))


def put(key: str, value: object, **options: Any) -> Any:
    return {"op": "put", "key": key, "value": str(value), **options}


def reads_show_acknowledged_writes() -> None:
    for kv in ALL:
        kv("put", ETCD, kv.name)
        assert [other("get", ETCD) for other in ALL] == [kv.name] * len(ALL)
    writer.delete(ETCD)
    assert [kv("get", ETCD) for kv in ALL] == [None] * len(ALL)


def one_write_wins_a_revision() -> None:
    def check(kv: Interface) -> None:
        revision = kv("put", ETCD + kv.name, "first")
        wins = list(pool.map(lambda number: kv("compare_and_set", ETCD + kv.name, revision, str(number)), range(6)))
        assert wins.count(True) == 1 and kv("get", ETCD + kv.name) == str(wins.index(True))

    through(ALL, check)


def a_batch_is_atomic() -> None:
    def check(kv: Interface) -> None:
        first, second = f"{ETCD}{kv.name}/a", f"{ETCD}{kv.name}/b"
        assert kv("batch", [put(first, 1, if_absent=True), put(second, 1)])
        assert not kv("batch", [put(second, 2), put(first, 2, if_absent=True)])
        assert kv("scan", f"{ETCD}{kv.name}/") == ["1", "1"]

    through(ALL, check)


def a_false_condition_is_an_error() -> None:
    writer.put(ETCD, "old")
    for kv, name in itertools.product(NATIVE, ("if_absent", "if_present")):
        try:
            kv("batch", [put(ETCD, "new", **{name: False})])
        except (KvdError, AssertionError) as error:
            assert "leave it out for no condition" in str(error), kv.name
        assert HTTP("get", ETCD) == "old", kv.name


def a_lease_takes_its_records_along() -> None:
    def check(kv: Interface) -> None:
        kv("register", ETCD + kv.name, 60)
        assert HTTP("get", ETCD + kv.name) == "v"
        kv("release", ETCD + kv.name)
        while HTTP("get", ETCD + kv.name):
            time.sleep(0.05)

    through(ALL, check)


def a_lock_has_one_holder() -> None:
    def is_refused(kv: Interface) -> bool:
        try:
            return not kv("lock", ETCD, 60)
        except KvdError as error:
            return error.code == "condition_failed"

    for holder in NATIVE:
        assert holder("lock", ETCD, 60)
        assert all(pool.map(is_refused, NATIVE)), holder.name
        holder("release", ETCD)
        while HTTP("get", ETCD):
            time.sleep(0.05)


def no_write_breaks_a_lock() -> None:
    assert HTTP("lock", ETCD, 600)
    holder = HTTP("get", ETCD)
    writes = ("put", ETCD, "v"), ("batch", [{"op": "delete", "key": ETCD}]), ("delete", ETCD)
    for kv, write in [*itertools.product([HTTP], writes[:2]), *itertools.product(CLIENTS, writes)]:
        try:
            refusal = kv(*write)
        except (KvdError, AssertionError) as error:
            refusal = error
        assert "lock KEY --evict" in str(refusal) and HTTP("get", ETCD) == holder, (kv.name, refusal)
    GATEWAY("put", ETCD, "etcd's rules")
    assert HTTP("get", ETCD) == "etcd's rules"


def an_eviction_reaches_each_holder() -> None:
    def check(kv: Interface) -> None:
        key = ETCD + kv.name
        assert kv("lock", key, 10)
        command = [os.environ["KVCTL"], "--endpoints", f"127.0.0.1:{NODES[0][0]}", "lock", key, "--evict"]
        subprocess.run(command, check=True)
        while not kv("is_lost", key):
            time.sleep(0.1)

    through(CLIENTS, check)


def a_watch_drops_expired_records(fillers: str) -> None:
    prefix = f"{uuid.uuid4().hex}/"
    fill(prefix, "{t}", int(fillers), 1)

    def check(kv: Interface) -> None:
        kv("watch", prefix)
        writer.batch([put(f"{prefix}{kv.name}", kv.name, ttl="4s")])
        while kv.name not in kv("watch", prefix):
            pass
        while kv.name in kv("watch", prefix):
            pass
        assert kv("get", prefix + kv.name) is None

    through(NATIVE, check)


def any_value_can_be_read() -> None:
    """Each of these bytes takes six in a JSON string."""
    key, value = f"{{{uuid.uuid4().hex}}}/", "\0" * (8 << 20)
    writer.put(key, value)
    writer.put(key + "second page", "v")
    for kv in CLIENTS:
        assert kv("scan", key) == kv("watch", key) == kv("get_many", [key, key + "second page"]) == [value, "v"]


def fill(prefix: str, tag: str, count: int, size: int, are_deleted: bool = False) -> None:
    keys, step = [f"{prefix}m/{number}{tag}" for number in range(count)], 1_000 if size < 1_000 else 50
    for some in (keys[at:at + step] for at in range(0, count, step)):
        writer.batch([put(key, "x" * size) for key in some])
        if are_deleted:
            writer.batch([{"op": "delete", "key": key} for key in some])


def batches_stay_whole(tagged: str, count: str, size: str, state: str) -> None:
    """Each batch gives the first and the last key of a prefix one number. Many keys lie between them."""
    prefix, tag = (ETCD, "") if tagged == "tagged" else (f"{uuid.uuid4().hex}/", "{t}")
    ends, live = [f"{prefix}a.end{tag}", f"{prefix}z.end{tag}"], int(count) * (state == "live")
    fill(prefix, tag, int(count), int(size), are_deleted=state != "live")
    fits_page, written, is_over = live + 2 <= 10_000 and live * int(size) < 5 << 20, 0, False

    def write() -> None:
        nonlocal written
        writer.batch([put(key, written + 1) for key in ends])
        written += 1

    def keep_writing() -> None:
        while not is_over:
            write()
            time.sleep(0.01)

    def number_in(texts: list[str], lines: int = live + 2) -> int:
        assert len(texts) == lines and texts[0] == texts[-1], (len(texts), texts[0], texts[-1])
        return int(texts[0])

    def check_reads(kv: Interface) -> None:
        least = written
        numbers = [number_in(kv("watch", prefix)) for _ in range(3)]
        assert least <= numbers[0] < numbers[1] < numbers[2]
        least = written
        texts = kv("scan", prefix)
        assert len(texts) == live + 2 and least <= int(texts[0]) <= int(texts[-1])
        is_whole = (kv is not HTTP and tagged == "tagged") or (kv in CLIENTS and fits_page and live < 999)
        assert texts[0] == texts[-1] or not is_whole
        if kv is not GATEWAY:
            number_in(kv("get_many", [ends[0], *(f"{prefix}m/{n}{tag}" for n in range(998)), ends[1]]), 1_000)

    def check_pages(read: str) -> None:
        for query, lines in (("limit=10000", live + 2), ("delimiter=/", 2), ("contains=.END", 2), ("", live + 2)):
            texts, cursor = HTTP("page", prefix, f"read={read}&{query}")
            assert (cursor is None) == (lines == 2 or (fits_page and (query != "" or lines <= 1_000))), query
            assert cursor or number_in(texts, lines)

    def check_end(kv: Interface) -> None:
        while number_in(kv("watch", prefix)) < written:
            pass

    write()
    writing, interfaces = pool.submit(keep_writing), ALL if tagged == "tagged" else NATIVE
    try:
        list(pool.map(check_pages, ["quorum", "local"] * 2))
        through(interfaces, check_reads)
    finally:
        is_over = True
    writing.result()
    write()
    through(interfaces, check_end)


globals()[sys.argv[2]](*sys.argv[3:])
