"""`AsyncClient`, which has the logic of all public methods."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from typing import Any, overload

from .arguments import (_amount, _flag, _invalid, _json_value, _key, _limit, _prefix, _put_condition, _put_query, _read,
                        _required_ttl, _revision, _seconds, _ttl, _value)
from .documents import _result_of
from .errors import _unless_condition_fails
from .gathering import _Gatherer
from .leases import _Acquiring, AsyncLease, AsyncLock, AsyncRegistration
from .reads import _get_together, _key_texts
from .records import _Duration, Page, Record, Records, Result
from .routing import _Nodes
from .runtimes import _Tasks, _items_async
from .scans import _Scan
from .watches import _Watch
from .writes import _apply_batch, _put_if, _replace_value, _set_expiry, _write

_KEYS_PER_GET = 1000


class AsyncClient:
    """Writes are strong and apply at most once. Reads use a quorum. A cancelled write may still take effect.

    `urls` is a connection string, or a list of URLs. Without it, the client finds the string as kvctl does.
    A request tries the nodes in turn for `timeout` seconds, each for a third of that. Durations are in seconds,
    or a `timedelta`.
    """

    def __init__(self, urls: str | Sequence[str] | None = None, token: str | None = None, ca_file: str | None = None,
                 timeout: _Duration = 15) -> None:
        self._nodes = _Nodes(urls, token, ca_file, _seconds("timeout", timeout, least=0.001), _Tasks())

    async def get(self, key: str, *, stale_ok: bool = False) -> Record | None:
        """Returns None if the key has no record. With `stale_ok`, a read needs no majority.

        Concurrent gets share a request, but each has its own error and cancellation.
        """
        encoded, read, gatherers = _key(key), _read(stale_ok), self._nodes.pool.gatherers
        if read not in gatherers:
            gatherers[read] = _Gatherer(self._nodes, read)
        return await gatherers[read].get(encoded)

    async def get_json(self, key: str, *, stale_ok: bool = False) -> Any:
        """Returns the parsed value, or None if the key has no record."""
        record = await self.get(key, stale_ok=stale_ok)
        return None if record is None else record.json()

    async def get_many(self, keys: Iterable[str], *, stale_ok: bool = False) -> list[Record | None]:
        """Returns a record or None for each key. Up to 1,000 keys with one {hash tag} are read at one moment."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys must be a list of keys")
        wanted, read = _key_texts(list(keys)), _read(stale_ok)
        records: list[Record | None] = []
        for first in range(0, len(wanted), _KEYS_PER_GET):
            records += await _get_together(self._nodes, wanted[first:first + _KEYS_PER_GET], read)
        return records

    @overload
    async def put(self, key: str, value: str | bytes, ttl: _Duration | None = None, *, lease: str | None = None,
                  keep_ttl: bool = False) -> str: ...

    @overload
    async def put(self, key: str, value: str | bytes, ttl: _Duration | None = None, *, lease: str | None = None,
                  keep_ttl: bool = False, if_absent: bool = False, if_present: bool = False) -> str | None: ...

    async def put(self, key: str, value: str | bytes, ttl: _Duration | None = None, *, lease: str | None = None,
                  keep_ttl: bool = False, if_absent: bool = False, if_present: bool = False) -> str | None:
        """Returns the new revision, or None if the condition fails.

        The record ends after `ttl`, with the lease that has this id, with `keep_ttl` when the old one would, or never.
        """
        query, data = _put_query(key, ttl, lease, keep_ttl), _value(value)
        if condition := _put_condition(if_absent, if_present):
            return await _put_if(self._nodes, query, data, condition)
        return (await _write(self._nodes, "PUT", "keys/", query, data)).revision

    async def put_json(self, key: str, value: object, ttl: _Duration | None = None, *, lease: str | None = None,
                       keep_ttl: bool = False, if_absent: bool = False, if_present: bool = False) -> str | None:
        """As `put`, with the value in JSON."""
        return await self.put(key, _json_value(value), ttl, lease=lease, keep_ttl=keep_ttl, if_absent=if_absent,
                              if_present=if_present)

    async def compare_and_set(self, key: str, revision: str | None, value: str | bytes, ttl: _Duration | None = None,
                              *, lease: str | None = None, keep_ttl: bool = True) -> bool:
        """Puts the value only if the record has this revision. None requires that the key has no record.

        Without `ttl` and `lease`, the record keeps its expiry and its lease, unless `keep_ttl` is False.
        """
        if _flag("keep_ttl", keep_ttl) and revision is not None and ttl is None and lease is None:
            return await _replace_value(self._nodes, _key(key), _revision(revision), _value(value))
        condition = {"If-None-Match": "*"} if revision is None else {"If-Match": f'"{_revision(revision)}"'}
        return await _put_if(self._nodes, _put_query(key, ttl, lease), _value(value), condition) is not None

    async def expire(self, key: str, ttl: _Duration) -> bool:
        """Lets the record end after `ttl`. It keeps its value, and gets a new revision. False if there is no record."""
        return await _set_expiry(self._nodes, _key(key), _required_ttl(ttl))

    async def persist(self, key: str) -> bool:
        """Removes the record's expiry. Returns False if there is no record."""
        return await _set_expiry(self._nodes, _key(key), None)

    async def delete(self, key: str) -> bool:
        """Returns whether the key had a record."""
        return bool((await _write(self._nodes, "DELETE", "keys/", {"key": _key(key)})).documents[0]["existed"])

    async def add(self, key: str, by: int = 1, *, min: int | None = None, max: int | None = None,
                  ttl: _Duration | None = None) -> int | None:
        """Returns the counter's new value. If that would be out of bounds, it changes nothing and returns None."""
        if min is not None and max is not None and int(_amount("min", min)) > int(_amount("max", max)):
            raise _invalid("'min' must not be above 'max'")
        bounds = {name: _amount(name, bound) for name, bound in (("min", min), ("max", max)) if bound is not None}
        query = {"key": _key(key), "by": _amount("by", by), "ttl": _ttl(ttl), **bounds}
        with _unless_condition_fails():
            return int((await _write(self._nodes, "POST", "add/", query)).documents[0]["sum"])
        return None

    async def batch(self, operations: Sequence[Mapping[str, object]]) -> bool:
        """Applies operations such as {"op": "put", "key": "{tag}k", "value": "v"} atomically.

        Returns False, and changes nothing, if a condition or a bound fails.
        A type checker checks the fields of types such as `Put`, and of a `list[Operation]`.
        """
        return await _apply_batch(self._nodes, operations) is not None

    async def execute(self, operations: Sequence[Mapping[str, object]]) -> list[Result] | None:
        """As `batch`, but returns a result for each operation, or None if the batch has changed nothing."""
        lines = await _apply_batch(self._nodes, operations)
        return None if lines is None else [_result_of(line) for line in lines]

    async def page(self, prefix: str, *, start: str | None = None, limit: int = 1000, cursor: str | None = None,
                   keys_only: bool = False, stale_ok: bool = False) -> Page:
        """Returns `limit` records with a prefix, or fewer at the end. They begin at the key `start`, or at a cursor.

        With `keys_only`, the values are empty.
        """
        return await _Scan(self._nodes, prefix, stale_ok, True, start, _limit(limit), keys_only, cursor).page()

    def scan(self, prefix: str, *, stale_ok: bool = False, paged: bool = False, start: str | None = None,
             limit: int | None = None, keys_only: bool = False) -> AsyncIterator[Record]:
        """Yields the records with a prefix, in key order. A prefix with a {hash tag} is read at one moment.

        Above 256 MiB, that raises "too_large". `paged` reads page by page instead, which may show half a batch.
        So do `start`, `limit` and `keys_only`, which are as in `page`.
        """
        return _items_async(_Scan(self._nodes, prefix, stale_ok, paged, start, limit, keys_only).next)

    @overload
    def watch(self, prefix: str) -> AsyncIterator[dict[str, Record]]: ...

    @overload
    def watch(self, prefix: str, *, stale_ok: bool) -> AsyncIterator[Records]: ...

    def watch(self, prefix: str, *, stale_ok: bool = False) -> AsyncIterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage."""
        return _items_async(_Watch(self._nodes, _prefix(prefix), stale_ok).next)

    def lock(self, key: str, ttl: _Duration = 15, wait: _Duration = math.inf) -> _Acquiring[AsyncLock]:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`.

        The end of the block raises "lease_gone" if the lock was lost.
        An outage prolongs the wait by up to a second. A `wait` of 0 makes one request, with the usual timeout.
        """
        return _Acquiring(AsyncLock(self, key, ttl)._acquire(_seconds("wait", wait, least=-math.inf)))

    def grant(self, name: str, ttl: _Duration = 15) -> _Acquiring[AsyncLease]:
        """Grants a lease, for a `with` statement. Its records need the {hash tag} of its name, and end with it."""
        return _Acquiring(AsyncLease(self, name, ttl)._grant())

    def register(self, key: str, value: str | bytes, ttl: _Duration = 15) -> _Acquiring[AsyncRegistration]:
        """Keeps a record during a `with` statement, and writes it again if it is lost. It replaces no other record.

        It waits for twice the `ttl` until another client's record expires, and then raises "condition_failed".
        """
        return _Acquiring(AsyncRegistration(self, key, value, ttl)._start())

    async def close(self) -> None:
        """Ends the watches that have begun, and closes the idle connections. Waiting locks raise "cancelled"."""
        self._nodes.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
