"""`Client` runs the coroutines of `AsyncClient` over blocking sockets. They never suspend, and need no event loop."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, overload

from .api import AsyncClient
from .arguments import _json_value, _key, _prefix, _read
from .leases import Lease, Lock, Registration
from .reads import _get_one
from .records import _Duration, Page, Record, Records, Result
from .runtimes import _Threads, _items, _run
from .scans import _Scan
from .watches import _Watch


class Client:
    """Is safe for threads and forks. Writes are strong and apply at most once. Reads use a quorum.

    `urls` is a connection string, or a list of URLs. Without it, the client finds the string as kvctl does.
    A request tries the nodes in turn for `timeout` seconds, each for a third of that. Durations are in seconds,
    or a `timedelta`.
    """

    def __init__(self, urls: str | Sequence[str] | None = None, token: str | None = None, ca_file: str | None = None,
                 timeout: _Duration = 15) -> None:
        self._inner = AsyncClient(urls, token, ca_file, timeout)
        self._inner._nodes.runtime = _Threads()

    def get(self, key: str, *, stale_ok: bool = False) -> Record | None:
        """Returns None if the key has no record. With `stale_ok`, a read needs no majority."""
        return _run(_get_one(self._inner._nodes, _key(key), _read(stale_ok)))

    def get_json(self, key: str, *, stale_ok: bool = False) -> Any:
        """Returns the parsed value, or None if the key has no record."""
        record = self.get(key, stale_ok=stale_ok)
        return None if record is None else record.json()

    def get_many(self, keys: Iterable[str], *, stale_ok: bool = False) -> list[Record | None]:
        """Returns a record or None for each key. Up to 1,000 keys with one {hash tag} are read at one moment."""
        return _run(self._inner.get_many(keys, stale_ok=stale_ok))

    @overload
    def put(self, key: str, value: str | bytes, ttl: _Duration | None = None, *, lease: str | None = None,
            keep_ttl: bool = False) -> str: ...

    @overload
    def put(self, key: str, value: str | bytes, ttl: _Duration | None = None, *, lease: str | None = None,
            keep_ttl: bool = False, if_absent: bool = False, if_present: bool = False) -> str | None: ...

    def put(self, key: str, value: str | bytes, ttl: _Duration | None = None, *, lease: str | None = None,
            keep_ttl: bool = False, if_absent: bool = False, if_present: bool = False) -> str | None:
        """Returns the new revision, or None if the condition fails.

        The record ends after `ttl`, with the lease that has this id, with `keep_ttl` when the old one would, or never.
        """
        return _run(self._inner.put(key, value, ttl, lease=lease, keep_ttl=keep_ttl, if_absent=if_absent,
                                    if_present=if_present))

    def put_json(self, key: str, value: object, ttl: _Duration | None = None, *, lease: str | None = None,
                 keep_ttl: bool = False, if_absent: bool = False, if_present: bool = False) -> str | None:
        """As `put`, with the value in JSON."""
        return self.put(key, _json_value(value), ttl, lease=lease, keep_ttl=keep_ttl, if_absent=if_absent,
                        if_present=if_present)

    def compare_and_set(self, key: str, revision: str | None, value: str | bytes, ttl: _Duration | None = None,
                        *, lease: str | None = None, keep_ttl: bool = True) -> bool:
        """Puts the value only if the record has this revision. None requires that the key has no record.

        Without `ttl` and `lease`, the record keeps its expiry and its lease, unless `keep_ttl` is False.
        """
        return _run(self._inner.compare_and_set(key, revision, value, ttl, lease=lease, keep_ttl=keep_ttl))

    def expire(self, key: str, ttl: _Duration) -> bool:
        """Lets the record end after `ttl`. It keeps its value, and gets a new revision. False if there is no record."""
        return _run(self._inner.expire(key, ttl))

    def persist(self, key: str) -> bool:
        """Removes the record's expiry. Returns False if there is no record."""
        return _run(self._inner.persist(key))

    def delete(self, key: str) -> bool:
        """Returns whether the key had a record."""
        return _run(self._inner.delete(key))

    def add(self, key: str, by: int = 1, *, min: int | None = None, max: int | None = None,
            ttl: _Duration | None = None) -> int | None:
        """Returns the counter's new value. If that would be out of bounds, it changes nothing and returns None."""
        return _run(self._inner.add(key, by, min=min, max=max, ttl=ttl))

    def batch(self, operations: Sequence[Mapping[str, object]]) -> bool:
        """Applies each `Operation`, or none. Returns False if a condition or a bound fails."""
        return _run(self._inner.batch(operations))

    def execute(self, operations: Sequence[Mapping[str, object]]) -> list[Result] | None:
        """As `batch`, but returns a result for each operation, or None if the batch has changed nothing."""
        return _run(self._inner.execute(operations))

    def page(self, prefix: str, *, start: str | None = None, limit: int = 1000, cursor: str | None = None,
             keys_only: bool = False, stale_ok: bool = False) -> Page:
        """Returns `limit` records with a prefix, or fewer at the end. They begin at the key `start`, or at a cursor.

        With `keys_only`, the values are empty.
        """
        return _run(self._inner.page(prefix, start=start, limit=limit, cursor=cursor, keys_only=keys_only,
                                     stale_ok=stale_ok))

    def scan(self, prefix: str, *, stale_ok: bool = False, paged: bool = False, start: str | None = None,
             limit: int | None = None, keys_only: bool = False) -> Iterator[Record]:
        """Yields the records with a prefix, in key order. A prefix with a {hash tag} is read at one moment.

        Above 256 MiB, that raises "too_large". `paged` reads page by page instead, which may show half a batch.
        So do `start`, `limit` and `keys_only`, which are as in `page`.
        """
        return _items(_Scan(self._inner._nodes, prefix, stale_ok, paged, start, limit, keys_only).next)

    @overload
    def watch(self, prefix: str) -> Iterator[dict[str, Record]]: ...

    @overload
    def watch(self, prefix: str, *, stale_ok: bool) -> Iterator[Records]: ...

    def watch(self, prefix: str, *, stale_ok: bool = False) -> Iterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage."""
        return _items(_Watch(self._inner._nodes, _prefix(prefix), stale_ok).next)

    def lock(self, key: str, ttl: _Duration = 15, wait: _Duration = math.inf) -> Lock:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`.

        The end of the block raises "lease_gone" if the lock was lost.
        """
        return Lock(_run(self._inner.lock(key, ttl, wait)))

    def grant(self, name: str, ttl: _Duration = 15) -> Lease:
        """Grants a lease, for a `with` statement. Its records need the {hash tag} of its name, and end with it."""
        return Lease(_run(self._inner.grant(name, ttl)))

    def register(self, key: str, value: str | bytes, ttl: _Duration = 15) -> Registration:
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
