"""Pages, expiries, conditions and results. Arguments: "new" or "old" for the nodes' level, a prefix, and the URLs."""

import asyncio
import inspect
import json
import pickle
import re
import sys
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from typing import Any

from kvd import AsyncClient, Client, KvdError

level, root, *urls = sys.argv[1:]
HOUR = timedelta(hours=1)


class Awaited:
    """Gives an AsyncClient the methods of a Client."""

    def __init__(self) -> None:
        self._client = AsyncClient(urls, timeout=60)
        self._run = asyncio.new_event_loop().run_until_complete

    def __getattr__(self, name: str) -> Any:
        async def call(*arguments: Any, **options: Any) -> Any:
            result = getattr(self._client, name)(*arguments, **options)
            return [each async for each in result] if inspect.isasyncgen(result) else await result

        return lambda *arguments, **options: self._run(call(*arguments, **options))


def error_of(call: Callable[[], object]) -> Any:
    try:
        call()
    except (KvdError, TypeError, ValueError) as error:
        return error
    raise AssertionError("it has not failed")


def hours_left(record: Any) -> int:
    return round((record.expires_at - datetime.now(timezone.utc)) / HOUR)


def pages(kv: Any, prefix: str) -> None:
    keys = [f"{prefix}{number:02}" for number in range(25)]
    for key in keys:
        kv.put(key, key)
    kv.delete(keys.pop(7))
    first = kv.page(prefix, start=keys[5], limit=10)
    assert [record.text for record in first.records] == keys[5:15]
    records, cursor = kv.page(prefix, start=keys[5], limit=20, cursor=first.cursor, keys_only=True)
    assert [record[:2] for record in records] == [(key, b"") for key in keys[15:]] and cursor is None
    assert kv.page(prefix, cursor=first.cursor).records[0].key == keys[15]
    assert records[0].revision == kv.get(keys[15]).revision
    assert kv.page(prefix + "none") == ([], None) and len(kv.page(prefix, start="").records) == 24
    assert [record.key for record in kv.scan(prefix, start=keys[20], limit=3)] == keys[20:23]
    assert [record.value for record in kv.scan(prefix, keys_only=True)] == [b""] * 24
    assert error_of(lambda: kv.page(prefix, cursor="wrong")).code == "invalid_request"


def large_pages(kv: Any, prefix: str) -> None:
    """The node ends its page before the limit."""
    for number in range(8):
        kv.put(f"{prefix}{number}", bytes(1 << 20))
    records, cursor = kv.page(prefix, limit=7)
    assert [record.key[-1] for record in records + kv.page(prefix, cursor=cursor).records] == list("01234567")
    assert len(records) == 7


def expiries(kv: Any, prefix: str) -> None:
    key = prefix + "k"
    revision = kv.put(key, "1", HOUR)
    record = kv.get(key)
    copies = [kv.get_many([key])[0], *kv.scan(prefix), *kv.page(prefix, keys_only=True).records,
              next(Client(urls, timeout=60).watch(prefix))[key], pickle.loads(pickle.dumps(record))]
    assert hours_left(record) == 1 and [copy.expires_at for copy in copies] == [record.expires_at] * 5
    assert kv.compare_and_set(key, revision, "2") and not kv.compare_and_set(key, revision, "3")
    assert (kv.get(key).text, kv.get(key).expires_at) == ("2", record.expires_at)
    assert kv.compare_and_set(key, kv.get(key).revision, "3", 2 * HOUR) and hours_left(kv.get(key)) == 2
    assert kv.compare_and_set(key, kv.get(key).revision, "4", keep_ttl=False) and kv.get(key).expires_at is None
    assert kv.compare_and_set(key, kv.get(key).revision, "5") and kv.get(key).expires_at is None
    assert not kv.compare_and_set(prefix + "none", revision, "v")
    assert kv.add(prefix + "n", ttl=HOUR) == 1 and hours_left(kv.get(prefix + "n")) == 1


def new_calls(kv: Any, prefix: str) -> None:
    key, absent = prefix + "{t}k", prefix + "{t}absent"
    revision = kv.put(key, "1")
    assert kv.expire(key, HOUR) and hours_left(record := kv.get(key)) == 1
    assert record.text == "1" and record.revision != revision
    assert kv.put(key, "2", keep_ttl=True) and kv.batch([{"op": "put", "key": key, "value": "3", "keep_ttl": True}])
    assert (kv.get(key).text, kv.get(key).expires_at) == ("3", record.expires_at)
    assert kv.persist(key) and kv.persist(key) and kv.get(key).expires_at is None
    assert kv.batch([{"op": "expire", "key": key, "ttl": 2 * HOUR}]) and hours_left(kv.get(key)) == 2
    assert not kv.batch([{"op": "delete", "key": key}, {"op": "persist", "key": absent}]) and kv.get(key)
    assert not kv.expire(absent, 60) and not kv.persist(absent) and kv.get(absent) is None
    with Client(urls, timeout=60).grant(key, HOUR) as lease:
        assert kv.compare_and_set(key, kv.put(key, "v", lease=lease.id), "w") and kv.get(key).lease == lease.id
        assert error_of(lambda: kv.expire(key, 60)).code == "condition_failed"


def old_calls(kv: Any, prefix: str) -> None:
    key = prefix + "{t}k"
    revision = kv.put(key, "1", HOUR)
    for call, word in ((lambda: kv.expire(key, 60), "upgrade"), (lambda: kv.persist(prefix), "upgrade"),
                       (lambda: kv.put(key, "2", keep_ttl=True), "keep_ttl|upgrade"),
                       (lambda: kv.batch([dict(op="put", key=key, value="2", keep_ttl=True)]), "keep_ttl|upgrade"),
                       (lambda: kv.batch([{"op": "expire", "key": key, "ttl": 60}]), "expire|upgrade")):
        error = error_of(call)
        assert (error.code, error.outcome) == ("invalid_request", "not_applied"), error
        assert re.search(word, str(error)), error
    assert kv.get(key).revision == revision
    with Client(urls, timeout=60).grant(key, HOUR) as lease:
        revision = kv.put(key, "v", lease=lease.id)
        assert error_of(lambda: kv.compare_and_set(key, revision, "w")).code == "invalid_request"


def conditions_and_json(kv: Any, key: str) -> None:
    assert kv.put(key, "1", if_present=True) is None and kv.get_json(key) is None
    assert kv.put(key, "1", if_absent=True) == kv.get(key).revision and kv.put(key, "2", if_absent=True) is None
    value = {"name": "Zoë \udcff", "cart": [1, None]}
    assert kv.put_json(key, value, HOUR, if_present=True) and kv.get_json(key) == value == kv.get(key).json()
    assert "Zoë" in kv.get(key).text and hours_left(kv.get(key)) == 1
    kv.put(key, "no JSON")
    error = error_of(lambda: kv.get_json(key))
    assert isinstance(error, json.JSONDecodeError) and key in str(error)


def results(kv: Any, prefix: str) -> None:
    a, b, c = (prefix + "{t}" + name for name in "abc")
    kv.put(c, b"\xff")
    done = kv.execute([{"op": "add", "key": a, "value": 2**60}, {"op": "add", "key": b, "value": 0},
                       {"op": "delete", "key": c, "print_old": True}])
    assert [result[1:] for result in done] == [(2**60, None), (0, None), (None, b"\xff")]
    assert done[0].revision == kv.get(a).revision and kv.execute([{"op": "add", "key": b, "max": 0}]) is None


def odd_keys(kv: Any, prefix: str) -> None:
    async def gather(keys: list[str]) -> list[Any]:
        async with AsyncClient(urls, timeout=60) as client:
            return await asyncio.gather(*map(client.get, keys))

    for ends in ['"', "\\x41", "\0\n\x7f", " +%"], ["ü", "\udcff", "\U0001f600"]:
        keys = [prefix + end for end in ends] * 2
        records = [(key, b"v", kv.put(key, "v")) for key in keys[:len(ends)]] * 2
        assert kv.get_many(keys) == records == asyncio.run(gather(keys)) and set(records) <= set(kv.scan(prefix))


def mistakes(kv: Any, key: str) -> None:
    for call in (lambda: kv.put(key, "v", 5, keep_ttl=True), lambda: kv.put(key, "v", if_absent=True, if_present=True),
                 lambda: kv.expire(key, 0), lambda: kv.expire(key, -HOUR), lambda: kv.page(key, limit=0),
                 lambda: kv.page(key, cursor=""), lambda: kv.batch([{"op": "expire", "key": key}]),
                 lambda: kv.put_json(key, float("nan")), lambda: kv.compare_and_set(key, "*", "v")):
        assert isinstance(error_of(call), ValueError)
    for call in (lambda: kv.expire(key, None), lambda: kv.put(key, "v", if_absent=None), lambda: kv.put_json(key, {1}),
                 lambda: kv.page(key, limit=None), lambda: kv.scan(key, keys_only="no"), lambda: kv.expire(key, True)):
        assert isinstance(error_of(call), TypeError)
    assert kv.get(key) is None


for kind, client in ("blocking", Client(urls, timeout=timedelta(minutes=1))), ("asyncio", Awaited()):
    for check in (pages, large_pages, expiries, {"new": new_calls, "old": old_calls}[level], conditions_and_json,
                  results, odd_keys, mistakes):
        check(client, f"{root}{kind}/{check.__name__}/")
