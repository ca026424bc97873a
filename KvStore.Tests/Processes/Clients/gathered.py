"""Plays a node that sends columns, and checks how gets are gathered. The argument is a class of drivers.py."""

import contextlib
import json
import sys
from collections.abc import Iterator
from typing import Any

from layout import ABSENT, MEDIA_TYPE, Row, encode, failed
from stage import Request, call, expect, line, requests, tag


def result_of(*words: Any) -> Any:
    done = call(*words)
    return getattr(done.exception(60), "code", None) or done.result()


def results_of(*keys: str) -> list[Any]:
    return [result_of("end_get", key) for key in keys]


def alone(*keys: str) -> dict[str, Request]:
    found = {request.query["key"]: request for request in [expect("GET /v1/keys/") for _ in keys]}
    assert sorted(found) == sorted(keys), found
    return found


def together(*keys: str) -> Request:
    request = expect("POST /v1/get")
    assert [each["key"] for each in json.loads(request.body)] == list(keys), request.body
    assert request.headers["Accept"] == MEDIA_TYPE
    return request


def gather(*keys: str) -> Request:
    result_of("begin_gets", keys)
    return together(*keys)


def give_value(request: Request, text: str) -> None:
    request.send(text.encode(), content_type="application/octet-stream", kvd_achieved="quorum", etag='"1"')


def give_rows(request: Request, *rows: Any, cut: int = 0, **headers: str) -> None:
    body = encode([Row(value=row.encode()) if isinstance(row, str) else row for row in rows])
    request.send(body[:len(body) - cut], content_type=MEDIA_TYPE, **headers)


@contextlib.contextmanager
def beside_a_slow_get() -> Iterator[None]:
    """A lone get is a plain request. Later ones do not wait for its answer."""
    result_of("begin_gets", ["slow"])
    request = alone("slow")["slow"]
    yield
    give_value(request, "at last")
    assert results_of("slow") == ["at last"] and requests.empty()


def check_cut_bodies() -> None:
    """A proxy has given the cut body a matching Content-Length."""
    many = call("get_many", ["a", "b"])
    give_rows(together("a", "b"), "1", "2", cut=1)
    give_rows(together("a", "b"), "1", ABSENT)
    assert many.result(60) == ["1", None]
    scan = call("scan", "p")
    for cut in 20, 0:
        give_rows(expect("GET /v1/keys"), Row(b"p1", b"1"), Row(b"p2", b"2"), cut=cut, etag=tag(1))
    assert scan.result(60) == ["1", "2"]


def check_failed_keys_of_get_many() -> None:
    many = call("get_many", ["a", "b"])
    give_rows(together("a", "b"), "1", failed(503, "no_quorum"))
    give_rows(together("a", "b"), failed(503, "no_quorum"), failed(403, "unauthorized"))
    assert getattr(many.exception(60), "code") == "unauthorized"


def check_errors() -> None:
    request = gather("good", "absent", "forbidden", "away")
    assert request.query["timeout"] == "1000ms"
    give_rows(request, "1", ABSENT, failed(403, "unauthorized"), failed(503, "no_quorum"))
    assert results_of("good", "absent") == ["1", None]
    repeats = alone("forbidden", "away")
    repeats["forbidden"].refuse(403, "unauthorized")
    give_value(repeats["away"], "2")
    assert results_of("forbidden", "away") == ["unauthorized", "2"]


def check_whole_failures() -> None:
    """A node before 0.8.0 fails all keys with one."""
    for fail in (lambda request: request.refuse(403, "unauthorized"), lambda request: request.refuse(503, "no_quorum"),
                 lambda request: give_rows(request, "x", "x", cut=3)):
        fail(gather("good", "forbidden"))
        repeats = alone("good", "forbidden")
        repeats["forbidden"].refuse(403, "unauthorized")
        give_value(repeats["good"], "1")
        assert results_of("good", "forbidden") == ["1", "unauthorized"]
    found = {**line(b"a", "1"), "schema": "kvd.read/1", "found": True}
    gather("a", "b").answer([found, {**found, "found": False, "value": None}])
    assert results_of("a", "b") == ["1", None]


def check_cancellations() -> None:
    request = gather("first", "second", "third")
    for key in "first", "third":
        result_of("cancel_get", key)
    assert results_of("first", "third") == ["cancelled"] * 2
    give_rows(request, "1", "2", failed(503, "no_quorum"))
    assert results_of("second") == ["2"]

    request = gather("first", "second")
    for key in "first", "second":
        result_of("cancel_get", key)
    # A request that nobody waits for ends long before its time is over.
    request.connection.settimeout(50)
    assert request.connection.recv(1) == b""


def check_order_of_a_put() -> None:
    earlier = gather("key", "other")
    put = call("put", "key", "new")
    expect("PUT /v1/keys/").answer([{"schema": "kvd.write/1"}], etag='"2"')
    assert put.result(60) == "2"
    later = gather("key", "third")
    give_rows(earlier, "old", "1")
    assert results_of("other") == ["1"]
    give_rows(later, "new", "3")
    assert results_of("key", "third") == ["new", "3"]


def check_large_groups() -> None:
    keys = [str(number) for number in range(502)]
    result_of("begin_gets", keys)
    for _ in range(3):
        request = expect("POST /v1/get")
        give_rows(request, *(each["key"] for each in json.loads(request.body)))
    assert results_of(*keys) == keys


def check_failure_in_a_burst() -> None:
    """The later groups of Node wait for their turn. Their gets can be cancelled, and go alone after a failure."""
    keys = [str(number) for number in range(252)]
    result_of("begin_gets", keys)
    request = together(*keys[:250])
    result_of("cancel_get", "250")
    assert results_of("250") == ["cancelled"]
    give_rows(request, failed(503, "no_quorum"), *keys[1:250])
    for key, repeat in alone("0", "251").items():
        give_value(repeat, key)
    assert results_of("0", "1", "251") == ["0", "1", "251"]


def check_close() -> None:
    result_of("begin_gets", ["slow"])
    alone("slow")
    gather("a", "b")
    result_of("close", None)
    assert results_of("slow", "a", "b") == ["cancelled"] * 3 and requests.empty()


check_cut_bodies()
check_failed_keys_of_get_many()
if sys.argv[1] != "Blocking":
    for check in check_errors, check_whole_failures, check_cancellations, check_order_of_a_put, check_large_groups:
        with beside_a_slow_get():
            check()
if sys.argv[1] == "Node":
    check_failure_in_a_burst()
if sys.argv[1] == "Asyncio":
    check_close()
