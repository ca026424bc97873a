"""Plays a node for a client, and checks each request. The argument is a class of drivers.py."""

import itertools
import pathlib
import re
import ssl
import time
from concurrent.futures import Future
from typing import Any, Optional

import drivers
from stage import Request, bare, call, calls, deleted, driver, expect, line, requests, server, tag

GRANT = {"schema": "kvd.lease/1", "lease": "0123456789abcdef", "fence": "1"}


def listing(known: Optional[str] = None, cursor: Optional[str] = None) -> Request:
    request = expect("GET /v1/keys")
    assert (request.headers["If-None-Match"], request.headers["Kvd-Delta"]) == (known, known and "true")
    assert ("wait" in request.query, request.query.get("cursor")) == (known is not None, cursor)
    assert request.query["limit"] == "10000"
    assert (request.headers["Kvd-Single-Page"] == "true") == (known is None and cursor is None)
    return request


def begin_watch(name: str, etag: str = tag(1)) -> "Future[Any]":
    """Returns the update after the first."""
    first = call("watch", name)
    listing().answer([line(b"b", "b"), line(b"d", "d")], etag=etag)
    assert first.result() == ["b", "d"]
    return call("watch", name)


def check_differences(form: str) -> None:
    """`form` is what a proxy makes of a tag. An empty difference yields nothing, but the next wait has its tag."""
    steps: list[tuple[list[Any], Optional[list[str]]]] = [
        ([line(b"b", "b2")], ["b2", "d"]),
        ([], None),
        ([line(b"a", "a"), deleted(b"b"), line(b"c", "c")], ["a", "c", "d"]),
        ([deleted(b"a"), deleted(b"c"), deleted(b"d")], []),
        # Neither code points nor UTF-16 have the order of these bytes.
        ([line("\u00e9".encode(), "c3"), line("\U0001f600".encode(), "f0")], ["c3", "f0"]),
        ([line(b"\x80", "80"), line("\uff21".encode(), "ef"), line(b"\xff", "ff")], ["80", "c3", "ef", "f0", "ff"]),
        ([deleted(b"\x80")], ["c3", "ef", "f0", "ff"]),
    ]
    update: Optional[Future[Any]] = begin_watch(form, form % bare(1))
    for base, (lines, expected) in enumerate(steps, 1):
        update = update or call("watch", form)
        listing(form % bare(base)).answer(lines, etag=form % bare(base + 1), kvd_delta_of=bare(base))
        if expected is not None:
            assert update.result() == expected, update.result()
            update = None


def check_whole_pages() -> None:
    update = begin_watch("old node")
    listing(tag(1)).answer([], 304, etag=tag(1))
    listing(tag(1)).answer([line(b"c", "c")], etag=tag(2))
    assert update.result() == ["c"]

    update = begin_watch("other base")
    listing(tag(1)).answer([line(b"c", "c")], etag=tag(2), kvd_delta_of=bare(9))
    listing().answer([line(b"a", "a"), line(b"c", "c")], etag=tag(2))
    assert update.result() == ["a", "c"]

    update = begin_watch("a proxy drops the base")
    listing(tag(1)).answer([line(b"c", "c")], etag=tag(2), content_type="application/x-ndjson; delta=true")
    listing().answer([line(b"a", "a"), line(b"c", "c")], etag=tag(2))
    assert update.result() == ["a", "c"]

    update = begin_watch("large, and a proxy that refuses POST")
    listing(tag(1)).answer([line(b"a", "a")], etag=tag(2), kvd_cursor="next")
    changes("").answer([], 403)
    assert "let the proxy pass that route" in str(update.exception(60))


def check_scans() -> None:
    """The scan of a hash tag joins no pages, unless the caller asks for them."""
    scan = call("scan", "{tag}/")
    listing().answer([], etag=tag(1), kvd_cursor="next")
    changes("").answer(news("1", complete=False, reset=True, a="old"))
    changes("1").answer(news("2", complete=True, reset=False, z="new", a="new"))
    assert scan.result() == ["new", "new"]

    scan = call("scan", "{tag}/")
    listing().answer([], etag=tag(1), kvd_cursor="next")
    changes("").answer([], 403)
    assert "paged" in str(scan.exception(60))

    scan = call("scan", "{tag}/")
    listing().answer([], etag=tag(1), kvd_cursor="next")
    # A key that is written again counts once.
    for step, key in enumerate("aabcdefghijklmnop"):
        values = {key: "x" * (16 << 20)}
        changes(str(step or "")).answer(news(str(step + 1), complete=False, reset=step == 0, **values))
    assert getattr(scan.exception(60), "code") == "too_large" and "paged" in str(scan.exception())

    for words in ("scan", "{tag}/", True), ("scan", "{}{tag}/"):
        scan = call(*words)
        expect("GET /v1/keys").answer([line(b"a", "a")], etag=tag(1), kvd_cursor="next")
        expect("GET /v1/keys").answer([line(b"z", "z")], etag=tag(2))
        assert scan.result() == ["a", "z"]


def changes(position: str) -> Request:
    request = expect("POST /v1/changes")
    assert request.body.decode() == position, request.body
    return request


def news(position: str, complete: bool, reset: bool, **values: Optional[str]) -> list[Any]:
    records = [{"key": {"utf8": key}, "value": value and {"utf8": value}, "revision": (value or "")[:9],
                "expires_at": None, "lease": None} for key, value in values.items()]
    return [{"schema": "kvd.changes/1", "position": position, "complete": complete, "more": True,
             "expired_through": None, "by_partition": [{"partition": 0, "reset": reset, "changes": records}]}]


def check_changes() -> None:
    """The copy goes on after an outage, begins again if its position is refused, and waits once it is small."""
    update, large = begin_watch("large"), "x" * (3 << 20)
    listing(tag(1)).answer([line(b"a", "old")], etag=tag(2), kvd_cursor="next")
    changes("").answer(news("1", complete=False, reset=True, a="old", m=large))
    changes("1").refuse(503, "no_quorum")
    changes("1").answer(news("2", complete=True, reset=False, a="new", z="new"))
    assert update.result() == ["new", large, "new"]
    update = call("watch", "large")
    changes("2").refuse(400, "invalid_request")
    listing().answer([line(b"a", "a")], etag=tag(3), kvd_cursor="next")
    changes("").answer(news("3", complete=True, reset=True, m=large, z="z"))
    assert update.result() == [large, "z"]
    update = call("watch", "large")
    changes("3").answer(news("4", complete=True, reset=False, m=None))
    assert update.result() == ["z"]
    update = call("watch", "large")
    listing().answer([line(b"z", "z")], etag=tag(4))
    listing(tag(4)).answer([], etag=tag(5))
    assert update.result() == []


def check_early_waits() -> None:
    """A caching proxy drops the condition of a wait."""
    update, began = begin_watch("cached"), time.monotonic()
    listing(tag(1)).answer([line(b"b", "b"), line(b"d", "d")], etag=tag(1))
    request = listing(tag(1))
    assert time.monotonic() - began > 0.95
    request.answer([], etag=tag(2))
    assert update.result() == []


def check_slow_response() -> None:
    """The body takes longer than an attempt may, but its parts keep arriving."""
    scan = calls.submit(driver.call, f"http://127.0.0.1:{server.server_port}", 4.5, "scan", "slow")
    expect("GET /v1/keys").answer([line(b"a", "a")] * 25, pause=0.1, etag=tag(1))
    assert scan.result() == ["a"] * 25


def check_misplaced_differences() -> None:
    """A cache serves a difference to a scan, or a proxy drops both marks of one."""
    scan = call("scan", "cached")
    expect("GET /v1/keys").answer([], etag=tag(2), kvd_delta_of=bare(1))
    update = begin_watch("dropped")
    listing(tag(1)).answer([deleted(b"b")], etag=tag(2))
    assert all(str(each.exception()).startswith("http_error") for each in (scan, update))


def check_keepalive() -> None:
    """The kernel shows the timer of a connection: 02 is the keepalive, and its time is in hundredths of a second."""
    update = begin_watch("keepalive")
    request, until = listing(tag(1)), time.monotonic() + 30
    timer = rf":{request.client_address[1]:04X} \w+:{server.server_port:04X} \S+ \S+ 02:000000\w\w "
    while not re.search(timer, pathlib.Path("/proc/net/tcp").read_text()):
        assert time.monotonic() < until, "a wait sends no keepalive probes"
    request.answer([], etag=tag(2))
    assert update.result() == []


def check_binary_text() -> None:
    record = drivers.kvd.Record("the key", b"\xff", "1")
    assert "'the key'" in str(calls.submit(lambda: record.text).exception())


def check_overload() -> None:
    """The pauses after other failures add up to less. A busy machine only prolongs them."""
    update, began = begin_watch("overload"), time.monotonic()
    for _ in range(4):
        listing(tag(1)).refuse(429, "overloaded")
    listing(tag(1)).answer([deleted(b"b")], etag=tag(2), kvd_delta_of=bare(1))
    assert update.result() == ["d"] and time.monotonic() - began > 0.8


def acquire(key: str, refusals: int) -> tuple[str, str]:
    """Returns the id of the waiter, and the wait of its first request."""
    locked, waiters, waits = call("lock", key, 3600, 600), set(), []
    for left in range(refusals, -1, -1):
        request = expect("POST /v1/locks/")
        waiters.add(request.headers["Kvd-Waiter"])
        waits.append(request.query["wait"])
        if left:
            request.refuse(412, "condition_failed", "the lock is held")
        else:
            request.answer([GRANT], etag='"1"')
    [waiter] = waiters
    assert locked.result(60) is True and call("is_lost", key).result() is False and 0 <= int(waiter) < 2**64
    return waiter, waits[0]


def check_locks() -> None:
    first_waits = dict([acquire("free", refusals=0), acquire("held", refusals=2)])
    assert len(first_waits) == 2 and set(first_waits.values()) != {"0ms"}

    granted = call("grant", "lease", 3600)
    expect("POST /v1/leases/").answer([GRANT])
    assert granted.result(60) is True

    locked = call("lock", "plain", 3600, 600)
    expect("POST /v1/locks/").refuse(412, "condition_failed", "the key has a record that is not a lock")
    assert str(locked.exception(60)).endswith("not a lock: use another key, or delete the record")


def check_refused_renewals() -> None:
    """Each holder's first renewal is refused, and its second one gets the verdict."""
    failures = (507, "disk_full"), (401, "unauthorized"), (403, "forbidden"), (500, "corrupt")
    kinds = ("lock", "locks", (412, "condition_failed")), ("grant", "leases", (409, "lease_gone"))
    answers, began = {}, time.monotonic()
    for (method, route, verdict), failure in itertools.product(kinds, failures):
        key = f"{method} {failure}"
        held, answers[key] = call(method, key, 20), [failure, verdict]
        expect(f"POST /v1/{route}/").answer([GRANT], etag='"1"')
        assert held.result() is True
    while any(answers.values()):
        renewal = requests.get(timeout=20)
        assert call("is_lost", renewal.query["key"]).result() is False
        renewal.refuse(*answers[renewal.query["key"]].pop(0))
    while not all(call("is_lost", key).result() for key in answers):
        assert time.monotonic() - began < 13, "only the clock has ended the leases"


def check_late_grant() -> None:
    """After a tenth of its time to live, a lock counts only if a renewal succeeds. Here none gets an answer."""
    locked = call("lock", "late", 2)
    request = expect("POST /v1/locks/")
    time.sleep(0.25)
    request.answer([GRANT], etag='"1"')
    assert getattr(locked.exception(60), "outcome") == "unknown"


for form in '"%s"', 'W/"%s"', '"%s-gzip"':
    check_differences(form)
check_whole_pages()
check_changes()
check_scans()
check_early_waits()
check_slow_response()
check_misplaced_differences()
check_keepalive()
check_binary_text()
check_overload()
check_locks()
check_refused_renewals()
check_late_grant()
# Without TLS, a client loads no authorities. drivers.py has replaced the function by a mock.
assert not getattr(ssl.create_default_context, "called")
