"""`Client` blocks, and `AsyncClient` has the same methods for asyncio.

Only the latter has logic: `Client` runs its coroutines over blocking sockets, so they never suspend and need no event
loop.
"""

from __future__ import annotations

import json
import math
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from typing import overload

from .arguments import (_amount, _invalid, _key, _operation, _prefix, _put_query, _read, _revision, _seconds, _ttl,
                        _value)
from .cancellation import _Scope
from .documents import _field, _record, _record_of
from .errors import _unless_condition_fails
from .http import _Reply
from .leases import _Acquiring, AsyncLease, AsyncLock, AsyncRegistration, Lease, Lock, Registration
from .records import Record, Records
from .routing import _Nodes
from .runtimes import _Tasks, _Threads, _items, _items_async, _run
from .scans import _Scan
from .watches import _Watch

_KEYS_PER_GET = 1000


class AsyncClient:
    """Writes are strong and apply at most once. Reads use a quorum. A cancelled write may still take effect.

    `urls` is a connection string, or a list of URLs. Without it, the client finds the string as kvctl does.
    A request tries the nodes in turn for `timeout` seconds, each for a third of that. All durations are in seconds.
    """

    def __init__(self, urls: str | Sequence[str] | None = None, token: str | None = None, ca_file: str | None = None,
                 timeout: float = 15) -> None:
        self._nodes = _Nodes(urls, token, ca_file, _seconds("timeout", timeout, least=0.001), _Tasks())

    async def get(self, key: str, *, stale_ok: bool = False) -> Record | None:
        """Returns None if the key has no record. With `stale_ok`, a read needs no majority."""
        return await self._get(_key(key), stale_ok=stale_ok)

    async def get_many(self, keys: Iterable[str], *, stale_ok: bool = False) -> list[Record | None]:
        """Returns a record or None for each key. Up to 1,000 keys with one {hash tag} are read at one moment."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys must be a list of keys")
        wanted = [{"key": _field(_key(key))} for key in keys]
        records: list[Record | None] = []
        for first in range(0, len(wanted), _KEYS_PER_GET):
            part = wanted[first:first + _KEYS_PER_GET]
            body = json.dumps(part).encode()
            reply = await self._nodes.request("POST", "get", {"read": _read(stale_ok)}, body=body, lines=len(part))
            records += [_record_of(line) if line["found"] else None for line in reply.documents]
        return records

    async def put(self, key: str, value: str | bytes, ttl: float | None = None, *, lease: str | None = None) -> str:
        """Returns the new revision. The record ends after `ttl`, or with the lease that has this id."""
        return (await self._write("PUT", "keys/", _put_query(key, ttl, lease), _value(value))).revision

    async def compare_and_set(self, key: str, revision: str | None, value: str | bytes, ttl: float | None = None, *,
                              lease: str | None = None) -> bool:
        """Puts the value only if the record has this revision. None requires that the key has no record."""
        condition = {"If-None-Match": "*"} if revision is None else {"If-Match": f'"{_revision(revision)}"'}
        with _unless_condition_fails():
            await self._write("PUT", "keys/", _put_query(key, ttl, lease), _value(value), condition)
            return True
        return False

    async def delete(self, key: str) -> bool:
        """Returns whether the key had a record."""
        return bool((await self._write("DELETE", "keys/", {"key": _key(key)})).documents[0]["existed"])

    async def add(self, key: str, by: int = 1, *, min: int | None = None, max: int | None = None,
                  ttl: float | None = None) -> int | None:
        """Returns the counter's new value. If that would be out of bounds, it changes nothing and returns None."""
        if min is not None and max is not None and int(_amount("min", min)) > int(_amount("max", max)):
            raise _invalid("'min' must not be above 'max'")
        bounds = {name: _amount(name, bound) for name, bound in (("min", min), ("max", max)) if bound is not None}
        query = {"key": _key(key), "by": _amount("by", by), "ttl": _ttl(ttl), **bounds}
        with _unless_condition_fails():
            return int((await self._write("POST", "add/", query)).documents[0]["sum"])
        return None

    async def batch(self, operations: Sequence[Mapping[str, object]]) -> bool:
        """Applies operations such as {"op": "put", "key": "{tag}k", "value": "v"} atomically.

        Returns False, and changes nothing, if a condition or a bound fails.
        A type checker checks the fields of a `Put`, `Add`, `Delete` or `Check`, and of a `list[Operation]`.
        """
        checked = [_operation(operation) for operation in operations]
        with _unless_condition_fails():
            await self._write("POST", "batch", {}, json.dumps(checked).encode(), lines=len(checked))
            return True
        return False

    def scan(self, prefix: str, *, stale_ok: bool = False, paged: bool = False) -> AsyncIterator[Record]:
        """Yields the records with a prefix, in key order. A prefix with a {hash tag} is read at one moment.

        Above 256 MiB, that raises "too_large". `paged` reads page by page instead, which may show half a batch.
        """
        return _items_async(_Scan(self._nodes, _prefix(prefix), stale_ok, paged).next)

    @overload
    def watch(self, prefix: str) -> AsyncIterator[dict[str, Record]]: ...

    @overload
    def watch(self, prefix: str, *, stale_ok: bool) -> AsyncIterator[Records]: ...

    def watch(self, prefix: str, *, stale_ok: bool = False) -> AsyncIterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage."""
        return _items_async(_Watch(self._nodes, _prefix(prefix), stale_ok).next)

    def lock(self, key: str, ttl: float = 15, wait: float = math.inf) -> _Acquiring[AsyncLock]:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`.

        The end of the block raises "lease_gone" if the lock was lost.
        An outage prolongs the wait by up to a second. A `wait` of 0 makes one request, with the usual timeout.
        """
        return _Acquiring(AsyncLock(self, key, ttl)._acquire(_seconds("wait", wait, least=-math.inf)))

    def grant(self, name: str, ttl: float = 15) -> _Acquiring[AsyncLease]:
        """Grants a lease, for a `with` statement. Its records need the {hash tag} of its name, and end with it."""
        return _Acquiring(AsyncLease(self, name, ttl)._grant())

    def register(self, key: str, value: str | bytes, ttl: float = 15) -> _Acquiring[AsyncRegistration]:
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

    async def _get(self, key: bytes, timeout: float | None = None, scope: _Scope | None = None,
                   stale_ok: bool = False) -> Record | None:
        query = {"key": key, "read": _read(stale_ok)}
        reply = await self._nodes.request("GET", "keys/", query, timeout=timeout, scope=scope)
        if reply.status == 404:
            return None
        return _record(key, reply.body, reply.revision, reply.headers.get("kvd-lease"), reply.headers["kvd-achieved"])

    async def _write(self, method: str, path: str, query: Mapping[str, object], body: bytes = b"",
                     condition: Mapping[str, str] | None = None, lines: int = 1) -> _Reply:
        headers = {**(condition or {}), "Idempotency-Key": self._nodes.ids.new(self._nodes.timeout)}
        return await self._nodes.request(method, path, query, headers=headers, body=body, lines=lines)


class Client:
    """Is safe for threads and forks. Writes are strong and apply at most once. Reads use a quorum.

    `urls` is a connection string, or a list of URLs. Without it, the client finds the string as kvctl does.
    A request tries the nodes in turn for `timeout` seconds, each for a third of that. All durations are in seconds.
    """

    def __init__(self, urls: str | Sequence[str] | None = None, token: str | None = None, ca_file: str | None = None,
                 timeout: float = 15) -> None:
        self._inner = AsyncClient(urls, token, ca_file, timeout)
        self._inner._nodes.runtime = _Threads()

    def get(self, key: str, *, stale_ok: bool = False) -> Record | None:
        """Returns None if the key has no record. With `stale_ok`, a read needs no majority."""
        return _run(self._inner.get(key, stale_ok=stale_ok))

    def get_many(self, keys: Iterable[str], *, stale_ok: bool = False) -> list[Record | None]:
        """Returns a record or None for each key. Up to 1,000 keys with one {hash tag} are read at one moment."""
        return _run(self._inner.get_many(keys, stale_ok=stale_ok))

    def put(self, key: str, value: str | bytes, ttl: float | None = None, *, lease: str | None = None) -> str:
        """Returns the new revision. The record ends after `ttl`, or with the lease that has this id."""
        return _run(self._inner.put(key, value, ttl, lease=lease))

    def compare_and_set(self, key: str, revision: str | None, value: str | bytes, ttl: float | None = None, *,
                        lease: str | None = None) -> bool:
        """Puts the value only if the record has this revision. None requires that the key has no record."""
        return _run(self._inner.compare_and_set(key, revision, value, ttl, lease=lease))

    def delete(self, key: str) -> bool:
        """Returns whether the key had a record."""
        return _run(self._inner.delete(key))

    def add(self, key: str, by: int = 1, *, min: int | None = None, max: int | None = None,
            ttl: float | None = None) -> int | None:
        """Returns the counter's new value. If that would be out of bounds, it changes nothing and returns None."""
        return _run(self._inner.add(key, by, min=min, max=max, ttl=ttl))

    def batch(self, operations: Sequence[Mapping[str, object]]) -> bool:
        """Applies each `Operation`, or none. Returns False if a condition or a bound fails."""
        return _run(self._inner.batch(operations))

    def scan(self, prefix: str, *, stale_ok: bool = False, paged: bool = False) -> Iterator[Record]:
        """Yields the records with a prefix, in key order. A prefix with a {hash tag} is read at one moment.

        Above 256 MiB, that raises "too_large". `paged` reads page by page instead, which may show half a batch.
        """
        return _items(_Scan(self._inner._nodes, _prefix(prefix), stale_ok, paged).next)

    @overload
    def watch(self, prefix: str) -> Iterator[dict[str, Record]]: ...

    @overload
    def watch(self, prefix: str, *, stale_ok: bool) -> Iterator[Records]: ...

    def watch(self, prefix: str, *, stale_ok: bool = False) -> Iterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage."""
        return _items(_Watch(self._inner._nodes, _prefix(prefix), stale_ok).next)

    def lock(self, key: str, ttl: float = 15, wait: float = math.inf) -> Lock:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`.

        The end of the block raises "lease_gone" if the lock was lost.
        """
        return Lock(_run(self._inner.lock(key, ttl, wait)))

    def grant(self, name: str, ttl: float = 15) -> Lease:
        """Grants a lease, for a `with` statement. Its records need the {hash tag} of its name, and end with it."""
        return Lease(_run(self._inner.grant(name, ttl)))

    def register(self, key: str, value: str | bytes, ttl: float = 15) -> Registration:
        """Keeps a record during a `with` statement, and writes it again if it is lost. It replaces no other record."""
        return Registration(_run(self._inner.register(key, value, ttl)))

    def close(self) -> None:
        """Ends the watches that have begun, and closes the idle connections. Waiting locks raise "cancelled".

        So do requests that still run 0.3 seconds later. Any thread or signal handler may call it.
        """
        self._inner._nodes.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
