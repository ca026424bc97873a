"""A client of kvd's HTTP API, for Python 3.9 or later. Install the package kvd-client, or copy this file.

`Client` blocks, and `AsyncClient` has the same methods for asyncio. Only the latter has logic: `Client` runs its
coroutines over blocking sockets, so they never suspend and need no event loop.

The guide is docs/how-to/use-python-and-node.md. MIT licence.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
import ipaddress
import json
import math
import mmap
import numbers
import os
import random
import re
import selectors
import socket
import ssl
import threading
import time
import urllib.parse
import uuid
import warnings
from collections.abc import (AsyncGenerator, AsyncIterator, Callable, Coroutine, Generator, Iterable, Iterator, Mapping,
                             Sequence)
from typing import Any, ClassVar, Literal, NamedTuple, TypedDict, TypeVar, Union, overload

__version__ = "0.7.0"
__all__ = ["Add", "AsyncClient", "AsyncLease", "AsyncLock", "AsyncRegistration", "Check", "Client", "Delete",
           "KvdError", "Lease", "Lock", "Operation", "Put", "Record", "Records", "Registration"]

# After these statuses, another node or a later attempt may succeed. 0 stands for no response.
_TRANSIENT = {0, 429, 502, 503, 504}
# The outcomes that the cluster stores under an idempotency key. They hold for all attempts.
_VERDICTS = {"condition_failed", "not_a_number", "lease_gone"}
# The fields of each operation of a batch, besides those of all.
_FIELDS = {"put": ("value", "ttl", "lease"), "add": ("value", "min", "max", "ttl"), "delete": (), "check": ()}
_COMMON_FIELDS = ("op", "key", "if_absent", "if_present", "if_version", "print_old")
# A node that hangs delays a watch or a lock for this many seconds, plus the time of one attempt.
_POLL_SECONDS = 10.0
# The first wait for a lock. Its end reveals a record that is not a lock, and a cancelled caller can await it.
_FIRST_POLL_SECONDS = 0.2
# After a failure, the watches of a process return about so far apart. Their handshakes would delay the renewals.
_WATCH_GAP_SECONDS = 0.05
# How long a request may take beyond the end of a lock's wait.
_OVERTIME_SECONDS = 1.0
# How long a release tries: usually, and while the program stops. Running requests get as long after close().
_RELEASE_SECONDS = 2.0
_HURRIED_SECONDS = 0.3
# So many ordinary requests of an AsyncClient run at once. So many connections to a node stay open, too.
_CONNECTIONS = 32
# A connection waits so long for one address or name lookup before it tries another way, too (RFC 8305, section 5).
_HEAD_START_SECONDS = 0.25
# How long a name lookup may take while no node's address is known.
_LOOKUP_SECONDS = 60.0
# How often a wait looks for what cannot wake it, such as the end of a suspend.
_LOOK_SECONDS = 0.2
# A node ends a TLS handshake after this time.
_HANDSHAKE_SECONDS = 5.0
# An idempotency id outlasts its request by this margin. A reading of the cluster's time is used for as long.
_ID_MARGIN_SECONDS = 60.0
_UUID_SECONDS = 3600.0
# The documents in kvd's answer to a request. Those of all other requests are "kvd.write/1".
_SCHEMAS = {"GET keys": "kvd.scan/1", "POST get": "kvd.read/1", "POST leases/": "kvd.lease/1",
            "POST locks/": "kvd.lease/1"}
_DELETED = "kvd.deleted/1"
_HEAD_BYTES = 1 << 20
_REPLY_BYTES = 1 << 28
# Hexadecimal digits that may be a secret in the wrong place. Those within a longer name, as in user/HASH, are not.
_SECRET = re.compile(r"(?<![\w/.{}-])(?=\d*[a-f])([0-9a-f]{4})[0-9a-f]{28,}", re.IGNORECASE)
_KEY_BYTES = 4096
_KEYS_PER_GET = 1000
_NOT_A_LOCK = "the key has a record that is not a lock"
_TOKEN_FILE_BYTES = 64 << 10
_ALPN = "kvd-http/1"
_PORTS = "A URL needs the port of the HTTP API, usually 7402. For port 7400, pass the connection string instead"
_FOREIGN = f", but not an answer of kvd: check the URL, and any proxy on the way. {_PORTS}"
_UNTRUSTED = f"ca_file must name the output of 'kvctl cluster ca', or the port is wrong. {_PORTS}"
_DATA_PORT = "A connection string needs the data port of a secured cluster, usually 7400"
_OTHER_KEY = ("the server does not have the key of the connection string. Check its hosts and ports. "
              "After a rotation of the cluster key, use the string that 'kvctl token rotate' has printed")
_OLD_NODE = ("the node takes no connection string from this client: upgrade it to kvd 0.5.0 or later, "
             "or pass the URLs of its HTTP API")
_SOURCES = ("pass the kvd:// connection string that 'kvctl token create' prints, "
            'or a list of URLs such as ["http://127.0.0.1:7402"]')

_T = TypeVar("_T")
_HeldT = TypeVar("_HeldT", bound="_Held")
_BlockingT = TypeVar("_BlockingT", bound="_BlockingHeld")
_Connection = Union["_SocketConnection", "_StreamConnection"]
# A socket's family, and the argument of its `connect`.
_Address = tuple[int, Any]
_Cluster = tuple[list[urllib.parse.SplitResult], "_Login"]
_Undo = Callable[["_Reply", "_Scope"], Coroutine[Any, Any, None]]
_CleanUp = Callable[["_Scope"], Coroutine[Any, Any, object]]
# Returns the next items of a scan or a watch, and None at the end.
_Pager = Callable[[], Coroutine[Any, Any, Union[Sequence[_T], None]]]


class KvdError(Exception):
    """A failed request. For a write, `outcome` is "not_applied", or "unknown" if it may have taken effect."""

    def __init__(self, code: str, message: str, status: int = 0, outcome: str | None = None) -> None:
        super().__init__(code, _SECRET.sub(r"\1***", str(message)))
        self.code = code
        self.status = status
        self.outcome = outcome

    def __str__(self) -> str:
        return ": ".join(self.args)


class _InvalidArgument(KvdError, ValueError):
    """Has the code with which a node would refuse the argument."""


class _WrongServer(ValueError):
    """A server that must not get the token. If all are such, the request fails with this code and status."""

    def __init__(self, code: str, message: str, status: int) -> None:
        super().__init__(message)
        self.code = code
        self.status = status


class _RecordFields(NamedTuple):
    key: str
    value: bytes
    revision: str


class Record(_RecordFields):
    """Unpacks to key, value and revision. `lease` is the id of the lease with which the record ends, if any.

    `stale` is true if a read with `stale_ok` has reached no primary, so that the record may be out of date.
    """

    lease: str | None = None
    stale: bool = False

    @property
    def text(self) -> str:
        try:
            return self.value.decode()
        except UnicodeDecodeError as error:
            error.reason += f", in the value of {self.key!r}"
            raise

    @property
    def check(self) -> dict[str, str]:
        """An operation that fails its batch if the record has changed."""
        return {"op": "check", "key": self.key, "if_version": self.revision}


class Records(dict[str, Record]):
    """A result of a watch. If it is `stale`, the watch yields again as soon as a quorum answers."""

    stale: bool = False


# Python 3.9 has no NotRequired, so the optional fields of an operation need a class of their own.
class _CommonOptions(TypedDict, total=False):
    if_absent: bool
    if_present: bool
    if_version: str
    print_old: bool


class _PutOptions(_CommonOptions, total=False):
    ttl: Union[float, str]
    lease: str


class _AddOptions(_CommonOptions, total=False):
    value: int
    min: int
    max: int
    ttl: Union[float, str]


class Put(_PutOptions):
    """Stores a value in a batch. It may have a `lease`, or a `ttl` in seconds or as a text such as "5m"."""

    op: Literal["put"]
    key: str
    value: Union[str, bytes]


class Add(_AddOptions):
    """Adds `value`, 1 by default, to a counter. The batch fails if the sum would be below `min` or above `max`."""

    op: Literal["add"]
    key: str


class Delete(_CommonOptions):
    """Deletes a key in a batch."""

    op: Literal["delete"]
    key: str


class Check(_CommonOptions):
    """Fails its batch unless its condition holds. It needs one of `if_absent`, `if_present` and `if_version`."""

    op: Literal["check"]
    key: str


# `batch` takes any mapping, and `check` is a dict, because type checkers keep dicts and TypedDicts apart. Narrower
# types would break programs that build their operations as plain dicts.
Operation = Union[Put, Add, Delete, Check]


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

    def scan(self, prefix: str, *, stale_ok: bool = False) -> AsyncIterator[Record]:
        """Yields the records with a prefix, in key order."""
        return _items_async(self._scan(_prefix(prefix), stale_ok))

    @overload
    def watch(self, prefix: str) -> AsyncIterator[dict[str, Record]]: ...

    @overload
    def watch(self, prefix: str, *, stale_ok: bool) -> AsyncIterator[Records]: ...

    def watch(self, prefix: str, *, stale_ok: bool = False) -> AsyncIterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on only `close` ends it."""
        return _items_async(_Watch(self, _prefix(prefix), stale_ok).next)

    def lock(self, key: str, ttl: float = 15, wait: float = math.inf) -> _Acquiring[AsyncLock]:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`.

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

    def _scan(self, prefix: bytes, stale_ok: bool) -> _Pager[Record]:
        cursor: str | None = ""

        async def next_page() -> list[Record] | None:
            nonlocal cursor
            if cursor is None:
                return None
            query = {"prefix": prefix, "read": _read(stale_ok), "cursor": cursor or None}
            reply = await self._nodes.request("GET", "keys", query)
            cursor = reply.headers.get("kvd-cursor")
            return [_record_of(line) for line in reply.documents]

        return next_page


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

    def scan(self, prefix: str, *, stale_ok: bool = False) -> Iterator[Record]:
        """Yields the records with a prefix, in key order."""
        return _items(self._inner._scan(_prefix(prefix), stale_ok))

    @overload
    def watch(self, prefix: str) -> Iterator[dict[str, Record]]: ...

    @overload
    def watch(self, prefix: str, *, stale_ok: bool) -> Iterator[Records]: ...

    def watch(self, prefix: str, *, stale_ok: bool = False) -> Iterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on only `close` ends it."""
        return _items(_Watch(self._inner, _prefix(prefix), stale_ok).next)

    def lock(self, key: str, ttl: float = 15, wait: float = math.inf) -> Lock:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`."""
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


# Watches, leases, locks and registrations


class _Watch:
    # Those of all clients that wait for a change.
    waiting: ClassVar[set[_Watch]] = set()

    def __init__(self, client: AsyncClient, prefix: bytes, stale_ok: bool) -> None:
        self._client = client
        self._prefix = prefix
        self._closing = client._nodes.pool.closing
        self._stale_ok = stale_ok
        self._last: tuple[dict[str, Record], bool] | None = None
        self._etag: str | None = None

    async def next(self) -> list[Records] | None:
        while not self._closing.is_cancelled:
            try:
                self.waiting.add(self)
                records = await self._poll()
            except KvdError as error:
                if error.code == "cancelled" or (self._last is not None and error.status in _TRANSIENT):
                    continue
                raise
            finally:
                self.waiting.discard(self)
            if records is not None and (records, records.stale) != self._last:
                self._last = dict(records), records.stale
                return [records]
        return None

    async def _poll(self) -> Records | None:
        stale_ok = self._stale_ok and self._last is None
        nodes, query = self._client._nodes, {"prefix": self._prefix, "limit": 10000, "read": _read(stale_ok)}
        if self._etag is None and self._last is not None:
            # A node can wait for only one page. So a larger prefix is polled, and so is a stale one.
            await nodes.runtime.sleep(1, self._closing)
        known = {} if self._etag is None else {"If-None-Match": self._etag, "Kvd-Delta": "true"}
        wait = _POLL_SECONDS if known else None
        reply = await nodes.request("GET", "keys", query, headers=known, wait=wait, scope=self._closing)
        if reply.status == 304:
            return None
        base, self._etag = self._etag, None
        if base and self._last and _is_difference(reply):
            if reply.headers.get("kvd-delta-of") == _page_hash(base):
                self._etag = reply.headers["etag"]
                return _with_difference(self._last[0], reply.documents)
            reply = await nodes.request("GET", "keys", query, scope=self._closing)
        records, page = Records(), reply
        while True:
            records.update({record.key: record for record in map(_record_of, page.documents)})
            if (cursor := page.headers.get("kvd-cursor")) is None:
                break
            page = await nodes.request("GET", "keys", {**query, "cursor": cursor}, scope=self._closing)
        if stale_ok:
            # A node of 0.4.0 does not send the header.
            is_current = reply.headers.get("kvd-achieved") == "local"
            records.stale = not is_current or any(record.stale for record in records.values())
        if not (records.stale or "kvd-cursor" in reply.headers):
            self._etag = reply.headers["etag"]
        return records


def _with_difference(base: Mapping[str, Record], lines: Iterable[Mapping[str, Any]]) -> Records:
    """Returns a new copy, in the byte order of its keys."""
    records, has_new_key = Records(base), False
    for line in lines:
        key = _bytes(line["key"]).decode(errors="surrogateescape")
        if line["schema"] == _DELETED:
            records.pop(key, None)
        else:
            has_new_key = has_new_key or key not in records
            records[key] = _record_of(line)
    if has_new_key:
        return Records(sorted(records.items(), key=lambda item: item[0].encode("utf-8", "surrogateescape")))
    return records


class _Deadline:
    """The time of `_boot_time` until which a holder may trust its lease.

    A timer would be late after a blocked loop, a stop or a suspend, so each question reads the clock. The memory is
    shared, so a forked child sees the renewals and the release of its parent.
    """

    def __init__(self) -> None:
        memory = memoryview(mmap.mmap(-1, 9))
        self._time: Any = memory[:8].cast("d")
        self._has_ended = memory[8:]

    def move(self, to: float) -> None:
        self._time[0] = to

    def end(self) -> None:
        self._has_ended[0] = True

    def seconds_left(self) -> float:
        return 0 if self._has_ended[0] else max(0, float(self._time[0]) - _boot_time())

    def end_if_passed(self) -> bool:
        """After it has returned True, no late renewal counts."""
        if self.seconds_left() == 0:
            self.end()
        return bool(self._has_ended[0])


class _Held:
    """Has a lease, which it renews in the background until its release."""

    def __init__(self, client: AsyncClient, name: str, ttl: float) -> None:
        self._client = client
        self._nodes = client._nodes
        self._name = _key(name)
        self._ttl = _seconds("ttl", ttl, least=2, most=30 * 86400)
        self._lease: str | None = None
        self._owner = self._nodes.pool.owner
        self._closing = self._nodes.pool.closing
        self._released = _Scope()
        self._deadline = _Deadline()
        self._background: object = None
        self._renewal_began = 0.0
        self._nodes.pool.resolver.prepare_failover()

    async def release(self) -> None:
        """If the cluster does not answer soon, the lease expires. In a forked child, this does nothing."""
        await self._release(is_hurried=False)

    async def __aenter__(self: _HeldT) -> _HeldT:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._release(is_hurried=kind is not None and not issubclass(kind, Exception))

    def _stop(self) -> None:
        self._deadline.end()
        self._released.cancel()

    def _begin_renewal(self) -> float:
        """Returns the next deadline. It counts from now, and is a third early, so it precedes the cluster's."""
        self._renewal_began = _boot_time()
        return self._renewal_began + self._ttl * 2 / 3

    async def _next_turn(self) -> bool:
        """Waits for the next renewal, and returns whether to make it. Under gevent, a forked child comes here too."""
        # After a slow or failed renewal, a whole pause would use up the time that is left.
        await self._nodes.runtime.sleep(max(0, self._renewal_began + self._ttl / 5 - _boot_time()), self._released)
        return not self._released.is_cancelled and self._owner == self._nodes.pool.owner

    async def _release(self, is_hurried: bool) -> None:
        if self._owner != self._nodes.pool.owner:
            return
        self._stop()
        lease = self._lease
        try:
            if lease is not None and not await self._revoke(lease, _HURRIED_SECONDS, _Scope()):
                if not is_hurried:
                    await self._revoke(lease, max(_RELEASE_SECONDS, self._ttl / 10) - _HURRIED_SECONDS, self._closing)
                elif not self._closing.is_cancelled:
                    self._nodes.detach(lambda scope: self._revoke(lease, math.inf, scope), grace=0)
        except (asyncio.CancelledError, KeyboardInterrupt, SystemExit):
            await self._nodes.clean_up(lambda scope: self._revoke(lease, math.inf, scope))
            raise
        if self._closing.is_cancelled:
            self._nodes.pool.close_idle()

    async def _revoke(self, lease: str | None, timeout: float, scope: _Scope) -> bool:
        """Returns whether the cluster has answered."""
        query = {"key": self._name, "lease": lease}
        timeout = min(timeout, self._nodes.timeout)
        try:
            await self._nodes.request("DELETE", "leases/", query, timeout=timeout, scope=scope)
        except KvdError as error:
            return _is_refusal(error)
        return True

    async def _give_back(self, grant: _Reply, scope: _Scope) -> None:
        await self._revoke(grant.documents[0]["lease"], math.inf, scope)

    async def _renew(self, path: str, timeout: float | None, scope: _Scope) -> None:
        await self._nodes.request("PUT", path, {"key": self._name, "lease": self._lease}, timeout=timeout, scope=scope)

    async def _new_lease(self, timeout: float | None, scope: _Scope) -> str:
        query = {"key": self._name, "ttl": _duration(self._ttl)}
        reply = await self._nodes.request("POST", "leases/", query, timeout=timeout, scope=scope, undo=self._give_back)
        return str(reply.documents[0]["lease"])


class AsyncLease(_Held):
    """A lease that renews itself. Pass `id` to a put. Stop working when the event `lost` is set."""

    id: str
    lost: asyncio.Event
    _renewal_path = "leases/"

    async def _grant(self) -> AsyncLease:
        deadline = self._begin_renewal()
        await self._begin(await self._new_lease(None, self._closing), deadline, self._nodes.timeout)
        return self

    async def _begin(self, lease: str, deadline: float, timeout: float) -> None:
        """`deadline` counts from before the request that has granted the lease."""
        self.id = self._lease = lease
        if self._released.is_cancelled:
            self._released = _Scope()
            self._deadline = _Deadline()
        self.lost = self._nodes.runtime.lost(self._deadline)
        try:
            self._closing.check()
            if _boot_time() - self._renewal_began > self._ttl / 10:
                # After a long wait, only a renewal tells how much time is left.
                deadline = self._begin_renewal()
                await self._renew(self._renewal_path, min(timeout, self._ttl * 2 / 5), self._closing)
            self._deadline.move(deadline)
        except BaseException as error:
            if isinstance(error, KvdError):
                # The grant was applied, and the release may fail.
                error.outcome = "unknown"
            await self._release(is_hurried=True)
            raise
        self._background = self._nodes.runtime.spawn(self._keep())

    async def _keep(self) -> None:
        while await self._next_turn() and not self.lost.is_set():
            deadline = self._begin_renewal()
            try:
                await self._renew(self._renewal_path, self._ttl * 2 / 5, self._released)
                if not self._deadline.end_if_passed():
                    self._deadline.move(deadline)
            except KvdError as error:
                if _is_refusal(error):
                    self._stop()

    def _stop(self) -> None:
        super()._stop()
        self.lost.set()


class AsyncLock(AsyncLease):
    """A held lock, which renews itself. Stop working when the event `lost` is set.

    A paused process runs on before it notices. So put `check` into each batch, and pass `fence` to other systems.
    """

    fence: int
    check: dict[str, str]
    _renewal_path = "locks/"

    async def _acquire(self, wait: float) -> AsyncLock:
        until = time.monotonic() + wait
        query, holder = {"key": self._name, "ttl": _duration(self._ttl)}, socket.gethostname().encode()

        def timeout_after(poll: float) -> float:
            rest = max(0, until - time.monotonic() - poll) + _OVERTIME_SECONDS - _HURRIED_SECONDS
            return min(self._nodes.timeout, rest) if wait > 0 else self._nodes.timeout

        # The id keeps the place in the queue, whichever connection and node the next request takes.
        waiter = {"Kvd-Waiter": str(int.from_bytes(os.urandom(8), "big"))}
        poll = max(0, min(_FIRST_POLL_SECONDS, wait))
        is_unknown = False
        while True:
            try:
                deadline = self._begin_renewal()
                # After a lost response, the lock of that attempt blocks the next until its time to live ends.
                reply = await self._nodes.request("POST", "locks/", query, body=holder, wait=poll, undo=self._give_back,
                                                  headers=waiter, timeout=timeout_after(poll), scope=self._closing)
                self.fence = int(reply.documents[0]["fence"])
                self.check = _record(self._name, holder, reply.revision, None).check
                await self._begin(reply.documents[0]["lease"], deadline, timeout_after(0))
                return self
            except KvdError as error:
                is_unknown = is_unknown or error.outcome == "unknown"
                if error.code == "condition_failed" and _NOT_A_LOCK in str(error):
                    message = f"{_NOT_A_LOCK}: use another key, or delete the record"
                    raise KvdError(error.code, message, error.status, "not_applied") from None
                if not (error.status in _TRANSIENT or _is_conflict(error)) or time.monotonic() >= until:
                    error.outcome = "unknown" if is_unknown else error.outcome
                    raise
            poll = max(0, min(_POLL_SECONDS, until - time.monotonic()))


class AsyncRegistration(_Held):
    """A record that is kept. `problem` says why it may be missing, and is None after a check that has found it."""

    def __init__(self, client: AsyncClient, key: str, value: str | bytes, ttl: float) -> None:
        super().__init__(client, key, ttl)
        self._problem: KvdError | None = None
        self._value = _value(value)

    @property
    def problem(self) -> KvdError | None:
        if self._problem is None and not self._released.is_cancelled and self._deadline.seconds_left() == 0:
            return KvdError("deadline_exceeded", "the registration was not renewed in time")
        return self._problem

    @problem.setter
    def problem(self, problem: KvdError | None) -> None:
        self._problem = problem

    async def _start(self) -> AsyncRegistration:
        until = time.monotonic() + 2 * self._ttl
        try:
            while not await self._try_first(is_last=time.monotonic() >= until):
                await self._nodes.runtime.sleep(0.25, self._closing)
        except BaseException:
            await self._release(is_hurried=True)
            raise
        self._background = self._nodes.runtime.spawn(self._keep())
        return self

    async def _try_first(self, is_last: bool) -> bool:
        try:
            await self._assert_record(None, self._closing)
        except KvdError as error:
            if is_last or not _is_conflict(error):
                raise
            return False
        return True

    async def _keep(self) -> None:
        while await self._next_turn():
            try:
                await self._assert_record(self._ttl * 2 / 5, self._released)
                self.problem = None
            except KvdError as error:
                self.problem = self.problem if self._released.is_cancelled else error

    async def _assert_record(self, timeout: float | None, scope: _Scope) -> None:
        deadline = self._begin_renewal()
        try:
            if self._lease is not None:
                await self._renew("leases/", timeout, scope)
        except KvdError as error:
            if error.code != "lease_gone":
                raise
            self._lease = None
        self._lease = self._lease or await self._new_lease(timeout, scope)
        record = await self._client._get(self._name, timeout, scope)
        if record is None:
            await self._nodes.request("PUT", "keys/", {"key": self._name, "lease": self._lease}, body=self._value,
                                      headers={"If-None-Match": "*"}, timeout=timeout, scope=scope)
        elif record.lease is None:
            raise KvdError("condition_failed", "the key has a record without a lease: delete it, or use another key",
                           400, "not_applied")
        elif record.lease != self._lease:
            raise KvdError("condition_failed", "another client has registered the key", 412, "not_applied")
        self._deadline.move(deadline)


class _Acquiring(Coroutine[Any, Any, _HeldT]):
    """Lets `async with client.lock(key)` do without an `await`."""

    def __init__(self, acquire: Coroutine[Any, Any, _HeldT]) -> None:
        self._acquire = acquire

    def __await__(self) -> Generator[Any, None, _HeldT]:
        return self._acquire.__await__()

    def send(self, value: Any) -> Any:
        return self._acquire.send(value)

    def throw(self, *error: Any) -> Any:
        return self._acquire.throw(*error)

    def close(self) -> None:
        self._acquire.close()

    async def __aenter__(self) -> _HeldT:
        self._held = await self._acquire
        return self._held

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._held.__aexit__(kind)


class _BlockingHeld:
    def __init__(self, held: _Held) -> None:
        self._held = held

    def release(self) -> None:
        """If the cluster does not answer soon, the lease expires. In a forked child, this does nothing."""
        _run(self._held.release())

    def __enter__(self: _BlockingT) -> _BlockingT:
        return self

    def __exit__(self, kind: type[BaseException] | None = None, *_: object) -> None:
        _run(self._held.__aexit__(kind))


class Lease(_BlockingHeld):
    """A lease, which a thread renews. Pass `id` to a put. Stop working when the event `lost` is set."""

    def __init__(self, lease: AsyncLease) -> None:
        super().__init__(lease)
        lost: Any = lease.lost
        self.id = lease.id
        self.lost: threading.Event = lost


class Lock(Lease):
    """A held lock, which a thread renews. Stop working when the event `lost` is set.

    A paused process runs on before it notices. So put `check` into each batch, and pass `fence` to other systems.
    """

    def __init__(self, lock: AsyncLock) -> None:
        super().__init__(lock)
        self.fence = lock.fence
        self.check = lock.check


class Registration(_BlockingHeld):
    """A record that a thread keeps."""

    _held: AsyncRegistration

    @property
    def problem(self) -> KvdError | None:
        """Says why the record may be missing. It is None after a check that has found it."""
        return self._held.problem


# Routing and retries


class _Scope:
    """Cancels the requests and pauses that run in it. It takes no lock, so a signal handler may cancel it."""

    def __init__(self) -> None:
        self.is_cancelled = False
        self._aborts: set[Callable[[], object]] = set()

    def cancel(self) -> None:
        self.is_cancelled = True
        for abort in self._aborts.copy():
            abort()

    @contextlib.contextmanager
    def aborting(self, abort: Callable[[], object]) -> Iterator[None]:
        self._aborts.add(abort)
        try:
            if self.is_cancelled:
                abort()
            yield
        finally:
            self._aborts.discard(abort)

    def check(self, outcome: str | None = None) -> None:
        if self.is_cancelled:
            raise KvdError("cancelled", "the client was closed", 499, outcome) from None


class _Name:
    """The addresses of a URL. A lookup outlasts the attempt that began it, so that a slow one serves the next."""

    def __init__(self, url: urllib.parse.SplitResult, runtime: _Threads | _Tasks) -> None:
        self.addresses: list[_Address] = []
        self.failure: Exception | None = None
        self._runtime = runtime
        self._host = url.hostname or ""
        self._port = url.port or (443 if url.scheme == "https" else 80)
        self._done: _Scope | None = None
        with contextlib.suppress(ValueError):
            family = socket.AF_INET if ipaddress.ip_address(self._host).version == 4 else socket.AF_INET6
            if "%" not in self._host:
                self.addresses = [(family, (self._host, self._port))]
        self.is_literal = bool(self.addresses)

    def look_up(self) -> _Scope:
        """Joins or begins a lookup. The scope is cancelled at its end."""
        if self._done is None or self._done.is_cancelled:
            done = _Scope()
            self.failure = None
            self._runtime.in_thread(self._resolve, done.cancel)
            self._done = done
        return self._done

    def _resolve(self) -> None:
        try:
            found = socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM)
            self.addresses = [(family, address) for family, *_, address in found]
        except Exception as failure:
            self.failure = failure
            # The addresses outlast a failure of the name servers, but not the end of their name.
            if isinstance(failure, socket.gaierror) and failure.errno != socket.EAI_AGAIN:
                self.addresses = []


class _Resolver:
    def __init__(self, urls: Sequence[urllib.parse.SplitResult], runtime: _Threads | _Tasks) -> None:
        self._names = [_Name(url, runtime) for url in urls]
        self._runtime = runtime

    def prepare_failover(self) -> None:
        for name in self._names:
            if not name.addresses and name.failure is None:
                name.look_up()

    async def addresses(self, node: int, limit: float, scope: _Scope) -> list[_Address]:
        """Returns the last known addresses if the lookup is slow."""
        name = self._names[node]
        if name.is_literal:
            return name.addresses
        began = time.monotonic()
        done = name.look_up()
        await self._runtime.sleep(min(_HEAD_START_SECONDS, limit / 4), scope, done)
        while not (name.addresses or done.is_cancelled or scope.is_cancelled):
            self.prepare_failover()
            has_alternative = any(other.addresses for other in self._names)
            left = began + (limit if has_alternative else _LOOKUP_SECONDS) - time.monotonic()
            if left <= 0:
                break
            await self._runtime.sleep(min(left, _LOOK_SECONDS), scope, done)
        scope.check()
        if addresses := name.addresses:
            return addresses
        raise OSError(f"the name lookup failed: {name.failure or 'timed out'}")


class _Trust:
    """Keeps the TLS context usable: gevent's patch replaces its class, which breaks the contexts made before."""

    def __init__(self, ca_file: str | None, is_pinned: bool) -> None:
        self._is_pinned = is_pinned
        self._ca_file = ca_file
        self._ca: str | None = None
        self._context = self._new_context()
        # A worker may have another directory or user.
        if ca_file and os.path.isfile(ca_file):
            with open(ca_file, encoding="ascii", errors="ignore") as file:
                self._ca = file.read()

    @property
    def context(self) -> ssl.SSLContext:
        if not isinstance(self._context, ssl.SSLContext):
            self._context = self._new_context()
        return self._context

    def _new_context(self) -> ssl.SSLContext:
        if not self._is_pinned:
            return ssl.create_default_context(cafile=None if self._ca else self._ca_file, cadata=self._ca)
        # `_Login` checks the key instead.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("ECDHE+AESGCM:ECDHE+CHACHA20")
        context.set_alpn_protocols([_ALPN])
        return context


class _Ids:
    """Makes idempotency ids that end soon after their request. The cluster would keep a UUID for an hour."""

    # The cluster's time, and the monotonic and the wall time from before the request that has read it.
    _reading = (0.0, -math.inf, -math.inf)

    def learn(self, reply: _Reply, sent: tuple[float, float]) -> None:
        if re.fullmatch(r"[1-9][0-9]{0,14}", text := reply.headers.get("kvd-time", "")):
            self._reading = (int(text) / 1000, *sent)

    def new(self, timeout: float) -> str:
        cluster, monotonic, wall = self._reading
        age, lifetime = time.monotonic() - monotonic, timeout + _ID_MARGIN_SECONDS
        # The wall clock only discards a reading: it reveals a suspend, which the monotonic clock misses.
        if max(age, time.time() - wall) > _ID_MARGIN_SECONDS or lifetime > _UUID_SECONDS:
            return str(uuid.uuid4())
        return f"{int((cluster + age + lifetime) * 1000)}:{base64.urlsafe_b64encode(os.urandom(15)).decode()}"


class _Route:
    """Chooses a process's node. Each client prefers the nodes in a random order, so a node's clients disperse."""

    def __init__(self, count: int) -> None:
        self.pid = os.getpid()
        self._order = list(range(count))
        # The processes of a fleet may all seed the module's generator alike.
        random.SystemRandom().shuffle(self._order)
        self.node = self._order[0]
        self._failed_at: dict[int, float] = {}

    def succeed(self) -> None:
        self._failed_at.clear()

    def fail(self, node: int, attempts: Sequence[int]) -> None:
        """Moves on, unless another request has done so. `attempts` counts those of this request for each node."""
        self._failed_at[node] = time.monotonic()
        if attempts[self.node] > 0:
            self.node = min(self._order, key=lambda other: (attempts[other], self._failed_at.get(other, -math.inf)))


class _Failures:
    """The failed attempts of a request. `advice` is for those that have no answer and no known cause."""

    def __init__(self, count: int, advice: str) -> None:
        self._advice = advice
        self.attempts = [0] * count
        self.is_unknown = False
        self._wrong: dict[int, bool] = {}
        self._answered: KvdError | None = None
        self._advised: KvdError | None = None

    def add(self, node: int, error: KvdError) -> KvdError:
        """Returns the error to report. A node that is down must not hide what another one has said."""
        self.attempts[node] += 1
        self.is_unknown = self.is_unknown or error.outcome == "unknown"
        cause = error.__cause__
        self._wrong[node] = isinstance(cause, _WrongServer)
        if isinstance(cause, _WrongServer) and sum(self._wrong.values()) == len(self.attempts):
            return KvdError(cause.code, error.args[1], cause.status)
        if error.status != 0:
            self._answered = self._answered if error.code == "http_error" else error
            return error
        if str(error).endswith((_UNTRUSTED, _OTHER_KEY, _OLD_NODE)):
            self._advised = error
        else:
            error.args = error.code, error.args[1] + self._advice
        return self._answered or self._advised or error


class _Pool:
    """What belongs to one process or event loop. After a fork, a reply on a shared socket could reach the parent."""

    def __init__(self, runtime: _Threads | _Tasks, urls: Sequence[urllib.parse.SplitResult]) -> None:
        self.owner = runtime.owner()
        self.slots = runtime.slots()
        self.closing = _Scope()
        self.ordinary: set[_Scope] = set()
        self.idle: list[list[_Connection]] = [[] for _ in urls]
        self.resolver = _Resolver(urls, runtime)

    def take_idle(self, node: int) -> _Connection | None:
        with contextlib.suppress(IndexError):
            while not (connection := self.idle[node].pop()).is_quiet():
                connection.close()
            return connection
        return None

    def close_idle(self, node: int | None = None) -> None:
        for connections in self.idle if node is None else [self.idle[node]]:
            with contextlib.suppress(IndexError):
                while True:
                    connections.pop().close()


class _Nodes:
    """Sends requests to the nodes of a cluster."""

    def __init__(self, urls: str | Sequence[str] | None, token: str | None, ca_file: str | None, timeout: float,
                 runtime: _Threads | _Tasks) -> None:
        self._login: _Login | None = None
        if urls is None or isinstance(urls, str):
            if token or ca_file:
                raise ValueError(f"token and ca_file go only with a list of URLs: {_SOURCES}")
            self._urls, self._login = _find_cluster() if urls is None else _parse_cluster(urls)
        else:
            self._urls = _parse_urls(urls)
        if token and not token.strip().isprintable():
            raise ValueError("the token must be one line of text")
        self._headers = {"Authorization": f"Bearer {token.strip()}"} if token else {}
        # Loading the system's authorities takes as long as twenty requests.
        needs_trust = ca_file or any(url.scheme == "https" for url in self._urls)
        self._trust = _Trust(ca_file, is_pinned=self._login is not None) if needs_trust else None
        self._route = _Route(len(self._urls))
        # Until a node has answered, a wrong port looks like an outage.
        self._setup_advice = f". Check that the node runs. {_DATA_PORT if self._login else _PORTS}"
        self.ids = _Ids()
        self._pools: dict[object, _Pool] = {}
        self.timeout = timeout
        self.runtime = runtime

    @property
    def pool(self) -> _Pool:
        owner = self.runtime.owner()
        if owner not in self._pools:
            # Of the threads that come here together, all must get the same pool.
            self._pools.setdefault(owner, _Pool(self.runtime, self._urls))
            for other in [other for other in list(self._pools) if self.runtime.has_ended(other)]:
                self._pools.pop(other, None)
        return self._pools[owner]

    def close(self) -> None:
        pool = self.pool
        closing, pool.closing = pool.closing, _Scope()
        closing.cancel()
        pool.close_idle()
        running = pool.ordinary.copy()

        def cancel_running() -> None:
            for scope in running:
                scope.cancel()

        if running:
            self.runtime.call_later(_HURRIED_SECONDS, cancel_running)

    async def clean_up(self, work: _CleanUp) -> None:
        """Runs work that a cancellation must not end. The caller waits a little, because its program may end next."""
        await self.runtime.sleep(_HURRIED_SECONDS, self.detach(work, _HURRIED_SECONDS))

    def detach(self, work: _CleanUp, grace: float) -> _Scope:
        """After `grace`, the work ends with `close` or with its event loop. The result is cancelled at its end."""
        scope, pool = _Scope(), self.pool
        closing = pool.closing
        until = time.monotonic() + grace

        def hurry() -> None:
            self.runtime.call_later(until - time.monotonic(), scope.cancel)

        async def run() -> None:
            with closing.aborting(hurry):
                await work(scope)
            if closing.is_cancelled:
                pool.close_idle()

        self.runtime.detach(run(), hurry, then=scope.cancel)
        return scope

    async def request(self, method: str, path: str, query: Mapping[str, object], *,
                      headers: Mapping[str, str] | None = None, body: bytes = b"", wait: float | None = None,
                      timeout: float | None = None, scope: _Scope | None = None, lines: int = 1,
                      undo: _Undo | None = None) -> _Reply:
        """A request with a scope belongs to a watch or a lease, and must not queue behind others."""
        timeout = self.timeout if timeout is None else timeout
        request = _Request(method, path, query, {**self._headers, **(headers or {})}, body, lines, undo)
        wait_until = None if wait is None else time.monotonic() + wait
        deadline = time.monotonic() + (wait or 0) + timeout
        if scope is not None:
            return await self._repeat(request, wait_until, deadline, timeout, scope)
        pool, scope = self.pool, _Scope()
        pool.ordinary.add(scope)
        try:
            if pool.slots is None:
                return await self._repeat(request, wait_until, deadline, timeout, scope)
            async with pool.slots:
                if time.monotonic() < deadline:
                    return await self._repeat(request, wait_until, deadline, timeout, scope)
            outcome = "not_applied" if request.is_write else None
            raise KvdError("deadline_exceeded", "earlier requests took all connections", 0, outcome)
        finally:
            pool.ordinary.discard(scope)

    async def _repeat(self, request: _Request, wait_until: float | None, deadline: float, timeout: float,
                      scope: _Scope) -> _Reply:
        """Repeats a request on one node after the other, until it succeeds, fails for good, or its time is over."""
        if self._route.pid != os.getpid():
            self._route = _Route(len(self._urls))
        pause = 0.02
        failures = _Failures(len(self._urls), self._setup_advice)
        patience = 0.0
        while True:
            node, now = self._route.node, time.monotonic()
            wait = None if wait_until is None else max(0, wait_until - now)
            # The node answers by its own timeout. The margin of a quarter lets that answer arrive.
            limit = max(0.001, min(timeout / 3, 60, (deadline - now - (wait or 0)) / 1.25))
            try:
                scope.check()
                connect_limit = max(limit, min(patience, deadline - now))
                connection = self.pool.take_idle(node) or await self._connect(node, connect_limit, scope)
                return await self._attempt(node, connection, request, limit, wait, scope)
            except KvdError as failure:
                error = failures.add(node, failure)
                if not _is_refusal(failure):
                    self._route.fail(node, failures.attempts)
                # Either that node hangs, or many clients connect at once. Then giving up again would add to the load.
                if request.is_renewal and failure.code == "unreachable" and time.monotonic() - now >= limit:
                    patience = _HANDSHAKE_SECONDS
            may_pass = error.status in _TRANSIENT or (error.code == "http_error" and 0 in failures.attempts)
            # An attempt with too little time would only hide this error. Under overload, a write may wait for 2 s.
            is_refused = error.code == "overloaded" and request.is_write and not failures.is_unknown
            needed = min(timeout / 2, 2.5) if is_refused else min(timeout / 10, 1)
            if not may_pass or time.monotonic() + pause >= deadline - needed:
                is_verdict = error.code in _VERDICTS and "Idempotency-Key" in request.headers
                outcome = "unknown" if failures.is_unknown and not is_verdict else "not_applied"
                error.outcome = outcome if request.is_write else None
                raise error
            watches = len(_Watch.waiting) if request.method == "GET" and wait is not None else 0
            spread = min(watches * _WATCH_GAP_SECONDS, _POLL_SECONDS, (deadline - time.monotonic()) / 2)
            # After a cancellation, the next attempt raises it with the right outcome.
            await self.runtime.sleep(random.uniform(pause / 2, max(pause, spread)), scope)
            # A fleet of watches must not add to the overload of the nodes.
            pause = min(4 * pause, 4) if watches and error.code == "overloaded" else min(2 * pause, 0.5)

    async def _connect(self, node: int, limit: float, scope: _Scope) -> _Connection:
        """Each step has the whole limit, so that a slow one does not fail the next."""
        url = self._urls[node]
        connection = self.runtime.connection()
        try:
            addresses = await self.pool.resolver.addresses(node, limit, scope)
            with scope.aborting(connection.abort):
                tls = self._trust.context if self._trust and url.scheme == "https" else None
                await connection.open(addresses, self._login.server_name if self._login else url.hostname, tls, limit)
                if self._login is not None:
                    await connection.send(self._login.secret_for(connection.tls), time.monotonic() + limit)
            return connection
        except BaseException as cause:
            connection.close()
            if not isinstance(cause, (OSError, ValueError)):
                raise
            scope.check()
            advice = f". {_UNTRUSTED}" if isinstance(cause, ssl.SSLCertVerificationError) else ""
            raise KvdError("unreachable", f"{url.netloc}: {cause}{advice}") from cause

    async def _attempt(self, node: int, connection: _Connection, request: _Request, limit: float, wait: float | None,
                       scope: _Scope) -> _Reply:
        url, pool = self._urls[node], self.pool
        sent = time.monotonic(), time.time()
        reader = _ReplyReader(connection, limit * 1.25)
        is_handed_on = False
        waits_long = (wait or 0) > _FIRST_POLL_SECONDS

        def abort_soon() -> None:
            if waits_long:
                connection.end_sending()
            self.runtime.call_later(_HURRIED_SECONDS, connection.abort)

        try:
            with scope.aborting(connection.abort if request.undo is None else abort_soon):
                await connection.send(request.encode(url, limit, wait), time.monotonic() + limit * 1.25)
                with connection.keepalive(limit) if waits_long else contextlib.nullcontext():
                    reply, is_reusable = await reader.read(wait or 0)
            answer = _answer(request, reply)
            self.ids.learn(reply, sent)
            if is_reusable and not scope.is_cancelled and len(pool.idle[node]) < _CONNECTIONS:
                is_handed_on = True
                pool.idle[node].append(connection)
        except (OSError, ValueError) as cause:
            scope.check("unknown")
            pool.close_idle(node)
            raise KvdError("connection_lost", f"{url.netloc}: {cause}", outcome="unknown") from cause
        except BaseException as cause:
            if request.undo is not None and not is_handed_on and not isinstance(cause, (KvdError, GeneratorExit)):
                is_handed_on = True
                # This ends the node's wait, and the node still answers. A proxy may drop that answer, though.
                if waits_long:
                    connection.end_sending()
                await self.clean_up(lambda own: self._undo_late(request, connection, reader, own))
            raise
        finally:
            if not is_handed_on:
                connection.close()
        if isinstance(answer, KvdError):
            if answer.status in _TRANSIENT:
                scope.check(answer.outcome)
            raise answer
        self._route.succeed()
        self._setup_advice = ""
        return answer

    async def _undo_late(self, request: _Request, connection: _Connection, reader: _ReplyReader, scope: _Scope) -> None:
        with contextlib.suppress(OSError, ValueError, KvdError):
            with contextlib.closing(connection), scope.aborting(connection.abort):
                reply, _ = await reader.read(_FIRST_POLL_SECONDS)
            answer = _answer(request, reply)
            if request.undo is not None and isinstance(answer, _Reply):
                await request.undo(answer, scope)


# HTTP/1.1. The standard library has no client for asyncio, and its blocking one cannot be aborted while it connects.


class _Request(NamedTuple):
    method: str
    path: str
    query: Mapping[str, object]
    headers: Mapping[str, str]
    body: bytes
    # So many documents has the answer to anything but a GET.
    lines: int
    # Gets a success that arrives after the caller was cancelled.
    undo: _Undo | None

    @property
    def is_write(self) -> bool:
        return self.method != "GET" and self.path != "get"

    @property
    def is_renewal(self) -> bool:
        return self.method == "PUT" and self.path in ("leases/", "locks/")

    def encode(self, url: urllib.parse.SplitResult, limit: float, wait: float | None) -> bytes:
        timing = {"timeout": _duration(limit), "wait": None if wait is None else _duration(wait)}
        fields = {name: value for name, value in {**self.query, **timing}.items() if value is not None}
        target = f"{url.path.rstrip('/')}/v1/{self.path}?{urllib.parse.urlencode(fields)}"
        host = url.netloc
        if not host.isascii():
            host = (url.hostname or "").encode("idna").decode() + (f":{url.port}" if url.port else "")
        # The zone of an IPv6 address has a meaning only on this host.
        host = re.sub(r"%.*]", "]", host)
        headers = {"Host": host, "Accept-Encoding": "identity", "Content-Length": len(self.body), **self.headers}
        lines = [f"{self.method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
        return "\r\n".join([*lines, "", ""]).encode() + self.body


class _Reply(NamedTuple):
    status: int
    headers: Mapping[str, str]
    body: bytes
    documents: Sequence[Any] = ()

    @property
    def revision(self) -> str:
        # A compressing proxy may have added W/ before the quotes.
        return self.headers["etag"].split('"')[1]


class _ReplyReader:
    """Each part of a reply may take `patience` seconds. It keeps all bytes, so a cancelled `read` can be repeated."""

    def __init__(self, connection: _Connection, patience: float) -> None:
        self._connection = connection
        self._patience = patience
        self._buffer = bytearray()

    async def read(self, wait: float) -> tuple[_Reply, bool]:
        """The reply may begin `wait` seconds later. Also returns whether the connection can take another request."""
        self._position = 0
        self._head_until: float | None = time.monotonic() + wait + self._patience
        version, status, headers = await self._head()
        # Interim responses precede the real one (RFC 9110, section 15.2). After 101, no HTTP follows.
        while 100 <= status < 200 and status != 101:
            version, status, headers = await self._head()
        self._head_until = None
        is_reusable = version == "HTTP/1.1" and "close" not in headers.get("connection", "").lower()
        if status in (101, 204, 304):
            body = b""
        elif "transfer-encoding" in headers:
            body = await self._chunks()
        elif "content-length" in headers:
            body = await self._take(int(headers["content-length"]))
        else:
            while await self._receive():
                pass
            body, is_reusable = bytes(self._buffer[self._position:]), False
        return _Reply(status, headers, body), is_reusable and self._position == len(self._buffer)

    async def _head(self) -> tuple[str, int, dict[str, str]]:
        first = re.match(r"(HTTP/\S+) +(\d{3})\b", await self._line())
        if first is None:
            raise ValueError("the response is not HTTP")
        headers = {}
        while line := await self._line():
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        return first[1], int(first[2]), headers

    async def _chunks(self) -> bytes:
        chunks = []
        while size := int((await self._line()).split(";")[0], 16):
            chunks.append(await self._take(size))
            await self._line()
        while await self._line():
            pass
        return b"".join(chunks)

    async def _line(self) -> str:
        while (end := self._buffer.find(b"\n", self._position)) < 0:
            await self._fill(len(self._buffer) + 1)
        line = self._buffer[self._position:end]
        self._position = end + 1
        return line.decode("latin-1").rstrip("\r")

    async def _take(self, length: int) -> bytes:
        if length < 0:
            raise ValueError("the response is not HTTP")
        self._position += length
        await self._fill(self._position)
        return bytes(self._buffer[self._position - length:self._position])

    async def _fill(self, length: int) -> None:
        while len(self._buffer) < length:
            if not await self._receive():
                raise ConnectionError("the connection was closed")

    async def _receive(self) -> bool:
        if len(self._buffer) > (_REPLY_BYTES if self._head_until is None else _HEAD_BYTES):
            raise ValueError("the response is longer than any of kvd")
        data = await self._connection.receive(self._head_until or time.monotonic() + self._patience)
        self._buffer += data
        return bool(data)


# The two runtimes. All that blocks or suspends is here.


class _Threads:
    """Blocks instead of suspending."""

    def owner(self) -> object:
        return os.getpid()

    def has_ended(self, owner: object) -> bool:
        return owner != os.getpid()

    def slots(self) -> asyncio.Semaphore | None:
        return None

    def lost(self, deadline: _Deadline) -> Any:
        return _ThreadLost(deadline)

    def connection(self) -> _Connection:
        return _SocketConnection()

    def spawn(self, work: Coroutine[Any, Any, None]) -> object:
        thread = threading.Thread(target=_run, args=(work,), name="kvd-lease", daemon=True)
        thread.start()
        return thread

    def detach(self, work: Coroutine[Any, Any, None], hurry: Callable[[], None], then: Callable[[], None]) -> None:
        self.in_thread(lambda: _run(work), then)

    def in_thread(self, work: Callable[[], object], then: Callable[[], None]) -> None:
        def run() -> None:
            try:
                work()
            finally:
                then()

        try:
            threading.Thread(target=run, name="kvd", daemon=True).start()
        except RuntimeError:
            # The process has reached its limit of threads, or it is ending.
            run()

    def call_later(self, seconds: float, action: Callable[[], None]) -> None:
        timer = threading.Timer(seconds, action)
        timer.daemon = True
        timer.start()

    async def sleep(self, seconds: float, scope: _Scope, other: _Scope | None = None) -> None:
        """Returns early if either scope is cancelled."""
        # An Event could deadlock if a signal handler of the waiting thread set it.
        gate = threading.Lock()
        gate.acquire()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):
                gate.release()

        with scope.aborting(wake), (other or scope).aborting(wake):
            gate.acquire(timeout=seconds)


class _Tasks:
    def __init__(self) -> None:
        self._guards: set[object] = set()

    def owner(self) -> object:
        return asyncio.get_running_loop()

    def has_ended(self, owner: object) -> bool:
        return isinstance(owner, asyncio.AbstractEventLoop) and owner.is_closed()

    def slots(self) -> asyncio.Semaphore | None:
        return asyncio.Semaphore(_CONNECTIONS)

    def lost(self, deadline: _Deadline) -> Any:
        return _TaskLost(deadline)

    def connection(self) -> _Connection:
        return _StreamConnection()

    def spawn(self, work: Coroutine[Any, Any, None]) -> object:
        return asyncio.create_task(work)

    def detach(self, work: Coroutine[Any, Any, None], hurry: Callable[[], None], then: Callable[[], None]) -> None:
        """`asyncio.run` misses a task that begins while it cancels the others. But it then closes all generators."""
        task = _ShieldedTask(work)
        task.hurry = hurry

        async def cancel_on_close() -> AsyncGenerator[None, None]:
            try:
                yield
            finally:
                if task.cancel():
                    await asyncio.wait([task])

        async def advance() -> None:
            with contextlib.suppress(StopAsyncIteration):
                await guard.asend(None)

        def finish(_: object) -> None:
            self._guards.discard(guard)
            if not guard.ag_running:
                _run(advance())
            then()

        guard = cancel_on_close()
        self._guards.add(guard)
        _run(advance())
        task.add_done_callback(finish)

    def in_thread(self, work: Callable[[], object], then: Callable[[], None]) -> None:
        """The loop's executor may be busy, and its work would delay the end of the program."""
        loop = asyncio.get_running_loop()

        def report() -> None:
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(then)

        _Threads().in_thread(work, report)

    def call_later(self, seconds: float, action: Callable[[], None]) -> None:
        asyncio.get_running_loop().call_later(seconds, action)

    async def sleep(self, seconds: float, scope: _Scope, other: _Scope | None = None) -> None:
        gate = asyncio.get_running_loop().create_future()
        with scope.aborting(gate.cancel), (other or scope).aborting(gate.cancel):
            await asyncio.wait([gate], timeout=seconds)


class _ShieldedTask(asyncio.Task[None]):
    """A cancellation only asks it to end soon. `asyncio.shield` would not protect it from the end of `asyncio.run`."""

    hurry: Callable[[], None]

    def cancel(self, msg: object = None) -> bool:
        if not self.done():
            self.get_loop().call_soon(self.hurry)
        return not self.done()


class _ThreadLost(threading.Event):
    def __init__(self, deadline: _Deadline) -> None:
        super().__init__()
        self._deadline = deadline
        self._pid = os.getpid()

    def is_set(self) -> bool:
        return super().is_set() or self._deadline.end_if_passed()

    isSet = is_set

    def wait(self, timeout: float | None = None) -> bool:
        until = math.inf if timeout is None else time.monotonic() + timeout
        while not self.is_set() and (left := until - time.monotonic()) > 0:
            seconds = min(left, self._deadline.seconds_left(), _LOOK_SECONDS)
            if self._pid == os.getpid():
                super().wait(seconds)
            else:
                # Another thread may have had the event's lock during the fork.
                time.sleep(seconds)
        return self.is_set()


class _TaskLost(asyncio.Event):
    def __init__(self, deadline: _Deadline) -> None:
        super().__init__()
        self._deadline = deadline

    def is_set(self) -> bool:
        return super().is_set() or self._deadline.end_if_passed()

    async def wait(self) -> Literal[True]:
        loop = asyncio.get_running_loop()
        timer: asyncio.Handle

        def look() -> None:
            nonlocal timer
            if self.is_set():
                self.set()
            else:
                timer = loop.call_later(min(self._deadline.seconds_left(), _LOOK_SECONDS), look)

        timer = loop.call_soon(look)
        try:
            return True if self.is_set() else await super().wait()
        finally:
            timer.cancel()


class _Race:
    """Connects to a name's addresses. Each has a head start before the next, and then the rest of the limit."""

    def __init__(self, addresses: Sequence[_Address], limit: float) -> None:
        self._waiting = list(addresses)
        self._limit = limit
        self._head_start = min(_HEAD_START_SECONDS, limit / len(addresses))
        self._running = 0
        self._until = -math.inf

    def due(self) -> _Address | None:
        """Returns an address to try now, or None if the caller should wait."""
        if self.seconds_left() > 0:
            return None
        if not self._waiting:
            raise TimeoutError("timed out")
        self._running += 1
        self._until = time.monotonic() + (self._head_start if len(self._waiting) > 1 else self._limit)
        return self._waiting.pop(0)

    def seconds_left(self) -> float:
        return max(0, self._until - time.monotonic())

    def fail(self, failure: BaseException) -> None:
        """Raises the failure of the last address."""
        self._running -= 1
        if self._waiting:
            self._until = -math.inf
        elif self._running == 0:
            raise failure


class _SocketConnection:
    """`until` is a time of `time.monotonic`. Only `abort` and `end_sending` may be called from another thread."""

    _socket: socket.socket | None = None
    _is_aborted = False

    async def open(self, addresses: Sequence[_Address], host: str | None, tls: ssl.SSLContext | None,
                   limit: float) -> None:
        with selectors.DefaultSelector() as connecting:
            try:
                self._socket = self._first(_Race(addresses, limit), connecting)
            finally:
                for loser in list(connecting.get_map().values()):
                    connecting.unregister(loser.fileobj).data.close()
        with contextlib.suppress(OSError):
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls is not None:
            until = time.monotonic() + limit
            plain = self._limited(until)
            self._socket = secure = tls.wrap_socket(plain, server_hostname=host, do_handshake_on_connect=False)
            self._limited(until)
            secure.do_handshake()

    @property
    def tls(self) -> Any:
        return self._socket

    def _first(self, race: _Race, connecting: selectors.BaseSelector) -> socket.socket:
        while not self._is_aborted:
            if address := race.due():
                try:
                    with _new_socket(address) as new:
                        with contextlib.suppress(BlockingIOError, InterruptedError):
                            new.connect(address[1])
                        connecting.register(new, selectors.EVENT_WRITE, new)
                except OSError as failure:
                    race.fail(failure)
                    continue
            for key, _ in connecting.select(min(race.seconds_left(), _LOOK_SECONDS)):
                ready: socket.socket = connecting.unregister(key.fileobj).data
                code = ready.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                if code == 0:
                    return ready
                ready.close()
                race.fail(OSError(code, os.strerror(code)))
        raise ConnectionAbortedError("the connection was aborted")

    def is_quiet(self) -> bool:
        """Whether an idle connection has received neither its end nor a page that answers no request."""
        try:
            idle = self._limited(0)
            idle.setblocking(False)
            idle.recv(1)
        except OSError as error:
            return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
        return False

    async def send(self, data: bytes, until: float) -> None:
        self._limited(until).sendall(data)

    async def receive(self, until: float) -> bytes:
        return self._limited(until).recv(1 << 16)

    def keepalive(self, limit: float) -> contextlib.AbstractContextManager[None]:
        return _keepalive(self._socket, limit)

    def abort(self) -> None:
        self._is_aborted = True
        self._shut_down(socket.SHUT_RDWR)

    def end_sending(self) -> None:
        self._shut_down(socket.SHUT_WR)

    def _shut_down(self, how: int) -> None:
        if self._socket is not None:
            with contextlib.suppress(OSError):
                # The method of SSLSocket would drop the TLS state while another thread uses it.
                socket.socket.shutdown(self._socket, how)

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()

    def _limited(self, until: float) -> socket.socket:
        if self._socket is None or self._is_aborted:
            raise ConnectionAbortedError("the connection was aborted")
        self._socket.settimeout(max(0.001, until - time.monotonic()))
        return self._socket


class _StreamConnection(asyncio.Protocol):
    """It does without `asyncio.wait_for`, which can swallow a cancellation before Python 3.12."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._socket: socket.socket | None = None
        self._transport: Any = None
        self._received = bytearray()
        self._arrival: asyncio.Future[None] = self._loop.create_future()
        self._has_ended = False
        self._failure: Exception | None = None

    async def open(self, addresses: Sequence[_Address], host: str | None, tls: ssl.SSLContext | None,
                   limit: float) -> None:
        self._socket = await self._first(_Race(addresses, limit))
        timer = self._loop.call_later(limit, self._shut_down, socket.SHUT_RDWR)
        try:
            await self._loop.create_connection(lambda: self, sock=self._socket, ssl=tls,
                                               server_hostname=host if tls else None)
        except ConnectionError as failure:
            raise ConnectionError(f"the TLS handshake failed: {str(failure) or 'no answer came'}") from failure
        finally:
            timer.cancel()

    @property
    def tls(self) -> Any:
        if self._has_ended:
            raise ConnectionError("the connection was closed")
        return self._transport.get_extra_info("ssl_object")

    async def _first(self, race: _Race) -> socket.socket:
        async def connect(address: _Address) -> socket.socket:
            with _new_socket(address) as new:
                await self._loop.sock_connect(new, address[1])
                return new

        connecting: list[asyncio.Task[socket.socket]] = []
        try:
            while not self._has_ended:
                if address := race.due():
                    connecting.append(asyncio.create_task(connect(address)))
                    connecting[-1].add_done_callback(self._wake)
                await self._wait(race.seconds_left())
                for ready in [task for task in connecting if task.done()]:
                    connecting.remove(ready)
                    failure = ready.exception()
                    if failure is None:
                        return ready.result()
                    race.fail(failure)
            raise ConnectionAbortedError("the connection was aborted")
        finally:
            for loser in connecting:
                if not loser.cancel() and not loser.cancelled() and loser.exception() is None:
                    loser.result().close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        self._received += data
        if len(self._received) > _REPLY_BYTES:
            self.abort()
        self._wake()

    def connection_lost(self, failure: Exception | None) -> None:
        self._has_ended = True
        self._failure = self._failure or failure
        self._wake()

    def is_quiet(self) -> bool:
        return not (self._received or self._has_ended or self._transport.is_closing())

    async def send(self, data: bytes, until: float) -> None:
        if self._has_ended or self._transport.is_closing():
            raise ConnectionError("the connection was closed")
        self._transport.write(data)

    async def receive(self, until: float) -> bytes:
        while not (self._received or self._has_ended):
            if not await self._wait(until - time.monotonic()):
                raise TimeoutError("timed out")
        if self._failure is not None and not self._received:
            raise self._failure
        data = bytes(self._received)
        self._received.clear()
        return data

    def keepalive(self, limit: float) -> contextlib.AbstractContextManager[None]:
        return _keepalive(self._socket, limit)

    def end_sending(self) -> None:
        self._shut_down(socket.SHUT_WR)

    def abort(self) -> None:
        self.connection_lost(ConnectionAbortedError("the connection was aborted"))
        if self._transport is None:
            self._shut_down(socket.SHUT_RDWR)
        else:
            self._transport.abort()

    close = abort

    def _shut_down(self, how: int) -> None:
        """A transport with TLS can neither end its sending half, nor be aborted during its handshake."""
        if self._socket is not None:
            with contextlib.suppress(OSError):
                self._socket.shutdown(how)

    def _wake(self, _: object = None) -> None:
        self._arrival.cancel()

    async def _wait(self, seconds: float) -> bool:
        """Returns whether something has happened. What has arrived while the loop was blocked counts as in time."""
        self._arrival = self._loop.create_future()
        await asyncio.wait([self._arrival], timeout=seconds)
        if not self._arrival.done():
            await asyncio.wait([self._arrival], timeout=0.005)
        return self._arrival.done()


@contextlib.contextmanager
def _new_socket(address: _Address) -> Iterator[socket.socket]:
    """Closes the socket only after a failure."""
    new = socket.socket(address[0], socket.SOCK_STREAM, socket.IPPROTO_TCP)
    try:
        new.setblocking(False)
        yield new
    except BaseException:
        new.close()
        raise


@contextlib.contextmanager
def _keepalive(waiting: socket.socket | None, limit: float) -> Iterator[None]:
    """Lets the kernel end a wait whose host has been silent for `limit` seconds, but at least five."""
    def set_option(level: int, name: str, value: int) -> None:
        if waiting is not None and hasattr(socket, name):
            with contextlib.suppress(OSError):
                waiting.setsockopt(level, getattr(socket, name), value)

    for name, value in ("TCP_KEEPIDLE", 2), ("TCP_KEEPINTVL", 1), ("TCP_KEEPCNT", max(3, round(limit) - 2)):
        set_option(socket.IPPROTO_TCP, name, value)
    set_option(socket.SOL_SOCKET, "SO_KEEPALIVE", 1)
    yield
    set_option(socket.SOL_SOCKET, "SO_KEEPALIVE", 0)


def _boot_time() -> float:
    """Unlike `time.monotonic` on Linux and macOS, it advances while the host is suspended."""
    clock = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))
    return time.monotonic() if clock is None else time.clock_gettime(clock)


def _run(work: Coroutine[Any, Any, _T]) -> _T:
    try:
        work.send(None)
    except StopIteration as end:
        result: _T = end.value
        return result
    raise AssertionError("a blocking call has suspended")


def _items(next_page: _Pager[_T]) -> Iterator[_T]:
    while (page := _run(next_page())) is not None:
        yield from page


async def _items_async(next_page: _Pager[_T]) -> AsyncIterator[_T]:
    while (page := await next_page()) is not None:
        for item in page:
            yield item


# Connection strings. No message repeats a part of one, because the secret may be in any place.


class _Login:
    """The token's secret, and the SHA-256 of the only public key that may get it."""

    def __init__(self, secret: bytes, pin: bytes) -> None:
        self._secret = secret
        self._pin = pin
        # During a rotation, a node has two keys, and shows the one with this name.
        self.server_name = f"{pin[:8].hex()}.kvd"

    def secret_for(self, tls: ssl.SSLSocket | ssl.SSLObject) -> bytes:
        key = _public_key(tls.getpeercert(True) or b"")
        if key is None or hashlib.sha256(key).digest() != self._pin:
            raise _WrongServer("unauthorized", _OTHER_KEY, 401)
        if tls.selected_alpn_protocol() != _ALPN:
            raise _WrongServer("unsupported_version", _OLD_NODE, 501)
        return self._secret


def _public_key(der: bytes) -> bytes | None:
    """Returns the SubjectPublicKeyInfo of a certificate (RFC 5280, section 4.1), or None unless it is strict DER.

    It walks to the key by position. A search for the key's bytes would also find them in another field.
    """
    def element(at: int, limit: int, tag: int) -> tuple[int, int]:
        found, length = der[at:at + 2]
        body = at + 2
        if length >= 0x80:
            size = length - 0x80
            length = int.from_bytes(der[body:body + size], "big")
            body += size
            if length < 0x80 or der[at + 2] == 0:
                raise ValueError("the length is indefinite, or not minimal")
        if found != tag or body + length > limit:
            raise ValueError("the element has another tag, or exceeds its parent")
        return body, body + length

    with contextlib.suppress(ValueError):
        at, certificate_end = element(0, len(der), 0x30)
        at, end = element(at, certificate_end, 0x30)
        # These are the version, the serial number, the algorithm, the issuer, the validity and the subject.
        for tag in 0xA0, 0x02, 0x30, 0x30, 0x30, 0x30:
            _, at = element(at, end, tag)
        if certificate_end == len(der):
            return der[at:element(at, end, 0x30)[1]]
    return None


def _find_cluster() -> _Cluster:
    """Has the rules of kvctl: see "Finding the cluster" in docs/reference/command-line.md."""
    endpoints, token_file = os.environ.get("KVCTL_ENDPOINTS"), os.environ.get("KVCTL_TOKEN_FILE")
    if endpoints and ("kvd://" in endpoints or not token_file):
        return _from("KVCTL_ENDPOINTS", _parse_cluster, endpoints)
    if token_file:
        urls, login = _from("KVCTL_TOKEN_FILE", _read_token_file, token_file)
        return _from("KVCTL_ENDPOINTS", _parse_hosts, endpoints) if endpoints else urls, login
    directory = os.environ.get("CREDENTIALS_DIRECTORY")
    if directory and os.path.exists(path := os.path.join(directory, "kvd")):
        return _from("LoadCredential=kvd", _read_token_file, path)
    raise ValueError(f"none of KVCTL_ENDPOINTS, KVCTL_TOKEN_FILE and LoadCredential=kvd:PATH is set: {_SOURCES}")


def _from(source: str, parse: Callable[[str], _T], text: str) -> _T:
    try:
        return parse(text)
    except ValueError as error:
        raise ValueError(f"{source}: {error}") from None


def _read_token_file(path: str) -> _Cluster:
    if "kvd://" in path:
        raise ValueError("expected the path of a file, but got a connection string: put that into KVCTL_ENDPOINTS")
    try:
        with open(path, "rb") as file:
            data = file.read(_TOKEN_FILE_BYTES + 1)
    except OSError as error:
        raise ValueError(f"the file cannot be read ({error.strerror}): check its path and its mode. "
                         "In a systemd unit, pass it with LoadCredential=kvd:PATH") from None
    if len(data) > _TOKEN_FILE_BYTES:
        raise ValueError("the file is larger than 64 KiB: check that it is the right one")
    return _parse_cluster(data.decode(errors="replace"))


def _parse_cluster(text: str) -> _Cluster:
    """Takes one connection string: alone, in a line such as KVCTL_ENDPOINTS='kvd://...', or in JSON."""
    # The string is ASCII. In UTF-16 or UTF-32, it is the same bytes with zeros between them.
    lines = re.split(r"[\r\n]", text.replace("\0", "").lstrip("\ufeff\ufffd"))
    content = "\n".join(line for line in lines if not line.lstrip().startswith(("#", ";")))
    content = ",".join(part.strip(" \t") for part in content.split(","))
    found = {re.split(r"""[^!-~]|["'`;]""", rest)[0] for rest in content.split("kvd://")[1:]}
    if len(found) > 1:
        raise ValueError(f"there are {len(found)} connection strings: keep one")
    if not found:
        raise ValueError(f"there is no connection string with a token: {_SOURCES}")
    token, at, rest = found.pop().partition("@")
    name, _, secret = token.partition(":")
    hosts, _, key = rest.rpartition("/")
    if not (at and name and secret):
        raise ValueError(f"the connection string has no token: {_SOURCES}")
    for part, value, pattern in ("secret", secret, r"[0-9a-fA-F]{32}"), ("key", key, r"[\w-]{43}=?"):
        if not re.fullmatch(pattern, value):
            raise ValueError(f"the {part} of the connection string is truncated or malformed: "
                             "copy all of kvd://NAME:SECRET@HOSTS/KEY, as 'kvctl token create' prints it")
    return _parse_hosts(hosts), _Login(bytes.fromhex(secret), base64.urlsafe_b64decode(key[:43] + "="))


def _parse_hosts(hosts: str) -> list[urllib.parse.SplitResult]:
    pattern = r"([\w.-]{1,253}|\[([\w:.%-]+)])(?::(\d{1,5}))?"
    parts, urls = hosts.split(","), []
    for part in parts:
        with contextlib.suppress(ValueError):
            host = re.fullmatch(pattern, part.strip(), re.ASCII)
            if host and 0 < (port := int(host[3] or 7400)) < 65536 and (not host[2] or ipaddress.IPv6Address(host[2])):
                urls.append(urllib.parse.urlsplit(f"https://{host[1]}:{port}"))
    if len(urls) < len(parts):
        raise ValueError("write the hosts as HOST or HOST:PORT, with commas between them. A local socket does not work")
    return urls


# Arguments. They are checked before anything is sent.


def _invalid(message: str) -> KvdError:
    return _InvalidArgument("invalid_request", message, 400, "not_applied")


def _prefix(prefix: object, name: str = "prefix") -> bytes:
    if prefix is None or isinstance(prefix, (list, tuple, set, Mapping)):
        raise TypeError(f"the argument '{name}' must be a string, not {_type_of(prefix)}")
    return bytes(prefix) if isinstance(prefix, (bytes, bytearray)) else str(prefix).encode(errors="surrogateescape")


def _key(key: object) -> bytes:
    encoded = _prefix(key, "key")
    if not encoded:
        raise _invalid("a key must not be empty")
    if len(encoded) > _KEY_BYTES:
        raise _InvalidArgument("too_large", f"a key has at most {_KEY_BYTES} bytes", 413, "not_applied")
    return encoded


def _value(value: object) -> bytes:
    if not isinstance(value, (str, bytes, bytearray)):
        raise TypeError(f"a value must be str or bytes, not {_type_of(value)}")
    return value.encode() if isinstance(value, str) else bytes(value)


def _amount(name: str, amount: object) -> str:
    if amount is None:
        raise TypeError(f"the argument '{name}' must be an integer, not None")
    if not re.fullmatch(r"[-+]?\d+", str(amount)) or not -2**63 <= int(str(amount)) < 2**63:
        raise _invalid(f"'{name}' must be an integer of 64 bits, not {amount!r}")
    return str(amount)


def _seconds(name: str, seconds: Any, least: float, most: float = math.inf) -> float:
    if not isinstance(seconds, numbers.Number):
        raise TypeError(f"the argument '{name}' must be a number of seconds, not {_type_of(seconds)}")
    number: Any = seconds
    if not least <= float(number) <= most:
        raise _invalid(f"'{name}' must be from {least:.10g} to {most:.10g} seconds, not {seconds}")
    return float(number)


def _read(stale_ok: object) -> str:
    if not isinstance(stale_ok, bool):
        raise TypeError(f"the argument 'stale_ok' must be True or False, not {_type_of(stale_ok)}")
    return "local" if stale_ok else "quorum"


def _ttl(ttl: object) -> str | None:
    return None if ttl is None else _duration(_seconds("ttl", ttl, least=1e-9, most=36500 * 86400))


def _revision(revision: object) -> str:
    if not isinstance(revision, str) or not re.fullmatch(r"[!#-~]+", revision):
        raise _invalid("a revision must be the text that put returns, or the field revision of a record")
    return revision


def _lease(lease: object) -> str:
    if not isinstance(lease, str) or not re.fullmatch(r"[0-9a-fA-F]{16}", lease):
        raise _invalid("'lease' must be the field id of a lease")
    return lease


def _put_query(key: object, ttl: object, lease: object) -> dict[str, object]:
    if ttl is not None and lease is not None:
        raise _invalid("a record has a ttl or a lease, not both")
    return {"key": _key(key), "ttl": _ttl(ttl), "lease": None if lease is None else _lease(lease)}


def _operation(operation: object) -> dict[str, object]:
    if not isinstance(operation, Mapping) or operation.get("op") not in tuple(_FIELDS):
        raise _invalid(f"an operation must be a dict whose \"op\" is one of {', '.join(_FIELDS)}")
    kind, fields = operation["op"], dict(operation)
    known = _COMMON_FIELDS + _FIELDS[kind]
    for name in (*fields, "key", *(["value"] if kind == "put" else [])):
        if name not in known:
            raise _invalid(f"the operation {kind} has no field {name!r}, but {', '.join(known)}")
        if fields.get(name) is None:
            raise _invalid(f"the field {name!r} of the operation {kind} must not be missing or None")
    if not isinstance(fields["key"], Mapping):
        fields["key"] = _field(_key(fields["key"]))
    if kind == "put" and not isinstance(fields["value"], Mapping):
        if not isinstance(fields["value"], (str, bytes, bytearray)):
            raise _invalid(f"the value of a put must be str or bytes, not {_type_of(fields['value'])}")
        fields["value"] = _field(_value(fields["value"]))
    if not isinstance(fields.get("ttl", ""), str):
        fields["ttl"] = _ttl(fields["ttl"])
    for name, check in ("lease", _lease), ("if_version", _revision):
        if name in fields:
            check(fields[name])
    if False in (fields.get("if_absent"), fields.get("if_present")):
        warnings.warn("if_absent=False and if_present=False mean no condition, not the opposite one")
    return fields


def _parse_urls(urls: Sequence[str]) -> list[urllib.parse.SplitResult]:
    """No message repeats a URL, which may contain a secret."""
    if isinstance(urls, (bytes, os.PathLike)):
        raise TypeError("pass the connection string as a str, or name its file in KVCTL_TOKEN_FILE")
    parsed = []
    with contextlib.suppress(ValueError):
        parsed = [urllib.parse.urlsplit(str(url)) for url in urls]
    if any(url.scheme == "kvd" for url in parsed):
        raise ValueError("a connection string has all hosts and the token: pass it alone, not in a list")
    if any("@" in url.netloc for url in parsed):
        raise ValueError("a URL must not contain a user or a password: pass the secret as the argument token")
    # A password with a slash looks like a port, and reading such a port raises an error that quotes it.
    with contextlib.suppress(ValueError):
        if parsed and all(url.scheme in ("http", "https") and url.hostname and url.port != 0 for url in parsed):
            return parsed
    raise ValueError(f"the first argument is invalid: {_SOURCES}")


def _type_of(argument: object) -> str:
    return "None" if argument is None else type(argument).__name__


# Documents


@contextlib.contextmanager
def _unless_condition_fails() -> Iterator[None]:
    try:
        yield
    except KvdError as error:
        if error.code != "condition_failed":
            raise


def _is_refusal(error: KvdError) -> bool:
    """Whether the request has failed for good. A proxy's page says nothing about that."""
    return error.status not in _TRANSIENT and error.code != "http_error"


def _is_conflict(error: KvdError) -> bool:
    return _is_refusal(error) and error.status in (409, 412)


def _answer(request: _Request, reply: _Reply) -> _Reply | KvdError:
    """Returns kvd's success or kvd's failure. It raises "http_error" for any other response."""
    with contextlib.suppress(ValueError, LookupError, TypeError):
        if reply.status == 200:
            return reply._replace(documents=_documents(request, reply))
        if reply.status == 304 and _page_hash(reply.headers["etag"]) == _page_hash(request.headers["If-None-Match"]):
            return reply
        failure = json.loads(reply.body)
        if reply.status >= 400 and failure["schema"] == "kvd.error/1":
            if (request.method, request.path, reply.status, failure["error"]) == ("GET", "keys/", 404, "not_found"):
                return reply
            # The advice for other failures is about retries, which the client has made already.
            advice = f": {failure['advice']}" if reply.status in (400, 401, 403, 413) and failure.get("advice") else ""
            # A node of 0.4.0 advises an option that this client lacks.
            advice = re.sub(r", or [^,]*per_partition=true", "", advice)
            return KvdError(failure["error"], failure["message"] + advice, reply.status, failure["outcome"])
    # A proxy may replace any answer, so the status does not tell whether it has passed the request on.
    raise KvdError("http_error", f"status {reply.status}{_FOREIGN}", reply.status, "unknown")


def _documents(request: _Request, reply: _Reply) -> list[Any]:
    """Raises an error unless the reply has all that kvd sends with a success of this request."""
    route = f"{request.method} {request.path}"
    media_type = reply.headers.get("content-type", "").partition(";")[0]
    if route == "GET keys/":
        documents = []
        marks = ["kvd-achieved" in reply.headers, media_type == "application/octet-stream"]
    else:
        documents = [json.loads(line) for line in reply.body.splitlines()]
        is_difference = _is_difference(reply)
        schemas = [_SCHEMAS.get(route, "kvd.write/1"), *([_DELETED] if is_difference else [])]
        marks = [document["schema"] in schemas for document in documents]
        marks.append(not is_difference or "Kvd-Delta" in request.headers)
        marks.append(bool(documents) or media_type == "application/x-ndjson")
        if route == "GET keys":
            marks.append(bool(_page_hash(reply.headers["etag"])))
        else:
            marks.append(len(documents) == request.lines)
    if not all(marks) or (route in ("GET keys/", "PUT keys/", "POST locks/") and not reply.revision):
        raise ValueError("the reply is not kvd's")
    return documents


def _is_difference(reply: _Reply) -> bool:
    """A proxy may have dropped either mark."""
    return "kvd-delta-of" in reply.headers or "delta=true" in reply.headers.get("content-type", "")


def _page_hash(etag: str) -> str:
    """Returns a listing's ETag without what a compressing proxy adds. Any other tag is an IndexError."""
    return str(re.findall(r'"([0-9a-f]{32})\b', etag)[0])


def _record(key: bytes, value: bytes, revision: str, lease: str | None, achieved: str | None = None) -> Record:
    record = Record(key.decode(errors="surrogateescape"), value, revision)
    record.lease = lease
    record.stale = achieved == "nearest"
    return record


def _record_of(line: Mapping[str, Any]) -> Record:
    return _record(_bytes(line["key"]), _bytes(line["value"]), line["revision"], line.get("lease"), line["achieved"])


def _bytes(field: Mapping[str, str]) -> bytes:
    return field["utf8"].encode() if "utf8" in field else base64.b64decode(field["base64"])


def _field(data: bytes) -> dict[str, str]:
    return {"base64": base64.b64encode(data).decode()}


def _duration(seconds: float) -> str:
    return f"{math.ceil(seconds * 1000)}ms"
