"""A client of kvd's HTTP API, for Python 3.9 or later. Install the package kvd-client, or copy this file.

`Client` blocks, and `AsyncClient` has the same methods for asyncio. Only the latter has logic: `Client` runs its
coroutines over blocking sockets, so they never suspend and need no event loop.

The guide is docs/how-to/use-python-and-node.md. MIT licence.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import math
import numbers
import os
import random
import re
import socket
import ssl
import threading
import time
import urllib.parse
import uuid
import warnings
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar, Union

__version__ = "0.5.0"
__all__ = ["AsyncClient", "AsyncLease", "AsyncLock", "AsyncRegistration", "Client", "KvdError", "Lease", "Lock",
           "Record", "Registration"]

# After these statuses, another node or a later attempt may succeed. 0 stands for no response.
_TRANSIENT = {0, 429, 502, 503, 504}
# The outcomes that the cluster stores under an idempotency key. They hold for all attempts.
_VERDICTS = {"condition_failed", "not_a_number", "lease_gone"}
# The fields of each operation of a batch, besides those of all.
_FIELDS = {"put": ("value", "ttl", "lease"), "add": ("value", "min", "max", "ttl"), "delete": (), "check": ()}
_COMMON_FIELDS = ("op", "key", "if_absent", "if_present", "if_version", "print_old")
# A node that hangs delays a watch or a lock for this many seconds, plus the time of one attempt.
_POLL_SECONDS = 10.0
# How long a request may take beyond the end of a lock's wait.
_OVERTIME_SECONDS = 1.0
# How long a release tries: usually, and while the program stops. Running requests get as long after close().
_RELEASE_SECONDS = 2.0
_HURRIED_SECONDS = 0.3
# So many ordinary requests of an AsyncClient run at once. So many connections to a node stay open, too.
_CONNECTIONS = 32
_KEY_BYTES = 4096
_KEYS_PER_GET = 1000
_NOT_A_LOCK = "the key has a record that is not a lock: use another key, or delete the record"
_UNTRUSTED = ". ca_file must name the output of 'kvctl cluster ca'"

_T = TypeVar("_T")
_HeldT = TypeVar("_HeldT", bound="_Held")
_BlockingT = TypeVar("_BlockingT", bound="_BlockingHeld")
_Connection = Union["_SocketConnection", "_StreamConnection"]
# Returns the next items of a scan or a watch, and None at the end.
_Pager = Callable[[], Coroutine[Any, Any, Union[list[_T], None]]]


class KvdError(Exception):
    """A failed request. For a write, `outcome` is "not_applied", or "unknown" if it may have taken effect."""

    def __init__(self, code: str, message: str, status: int = 0, outcome: str | None = None) -> None:
        super().__init__(code, message)
        self.code = code
        self.status = status
        self.outcome = outcome

    def __str__(self) -> str:
        return ": ".join(self.args)


class _InvalidArgument(KvdError, ValueError):
    """Has the code with which a node would refuse the argument."""


class _RecordFields(NamedTuple):
    key: str
    value: bytes
    revision: str


class Record(_RecordFields):
    """Unpacks to key, value and revision. `lease` is the id of the lease with which the record ends, if any."""

    lease: str | None = None

    @property
    def text(self) -> str:
        return self.value.decode()

    @property
    def check(self) -> dict[str, str]:
        """An operation that fails its batch if the record has changed."""
        return {"op": "check", "key": self.key, "if_version": self.revision}


class AsyncClient:
    """Writes are strong and apply at most once. Reads use a quorum. A cancelled write may still take effect.

    A request tries the nodes in turn for `timeout` seconds, each for a third of that. All durations are in seconds.
    """

    def __init__(self, urls: Sequence[str], token: str | None = None, ca_file: str | None = None,
                 timeout: float = 15) -> None:
        self._nodes = _Nodes(urls, token, ca_file, _seconds("timeout", timeout, least=0.001), _Tasks())

    async def get(self, key: str) -> Record | None:
        """Returns None if the key has no record."""
        return await self._get(_key(key))

    async def get_many(self, keys: Iterable[str]) -> list[Record | None]:
        """Returns a record or None for each key. Up to 1,000 keys with one {hash tag} are read at one moment."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys must be a list of keys")
        wanted = [{"key": _field(_key(key))} for key in keys]
        records: list[Record | None] = []
        for first in range(0, len(wanted), _KEYS_PER_GET):
            body = json.dumps(wanted[first:first + _KEYS_PER_GET]).encode()
            reply = await self._nodes.request("POST", "get", {"read": "quorum"}, body=body)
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
        """
        body = json.dumps([_operation(operation) for operation in operations]).encode()
        with _unless_condition_fails():
            await self._write("POST", "batch", {}, body)
            return True
        return False

    def scan(self, prefix: str) -> AsyncIterator[Record]:
        """Yields the records with a prefix, in key order."""
        return _items_async(self._scan(_prefix(prefix)))

    def watch(self, prefix: str) -> AsyncIterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on only `close` ends it."""
        return _items_async(_Watch(self, _prefix(prefix)).next)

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

    async def _get(self, key: bytes, timeout: float | None = None, scope: _Scope | None = None) -> Record | None:
        reply = await self._nodes.request("GET", "keys/", {"key": key, "read": "quorum"}, timeout=timeout, scope=scope)
        if reply.status == 404:
            return None
        return _record(key, reply.body, reply.revision, reply.headers.get("kvd-lease"))

    async def _write(self, method: str, path: str, query: Mapping[str, object], body: bytes = b"",
                     condition: Mapping[str, str] | None = None) -> _Reply:
        headers = {**(condition or {}), "Idempotency-Key": str(uuid.uuid4())}
        return await self._nodes.request(method, path, query, headers=headers, body=body)

    def _scan(self, prefix: bytes, scope: _Scope | None = None) -> _Pager[Record]:
        cursor: str | None = ""

        async def next_page() -> list[Record] | None:
            nonlocal cursor
            if cursor is None:
                return None
            query = {"prefix": prefix, "read": "quorum", "cursor": cursor or None}
            reply = await self._nodes.request("GET", "keys", query, scope=scope)
            cursor = reply.headers.get("kvd-cursor")
            return [_record_of(line) for line in reply.documents]

        return next_page


class Client:
    """Is safe for threads and forks. Writes are strong and apply at most once. Reads use a quorum.

    A request tries the nodes in turn for `timeout` seconds, each for a third of that. All durations are in seconds.
    """

    def __init__(self, urls: Sequence[str], token: str | None = None, ca_file: str | None = None,
                 timeout: float = 15) -> None:
        self._inner = AsyncClient(urls, token, ca_file, timeout)
        self._inner._nodes.runtime = _Threads()

    def get(self, key: str) -> Record | None:
        """Returns None if the key has no record."""
        return _run(self._inner.get(key))

    def get_many(self, keys: Iterable[str]) -> list[Record | None]:
        """Returns a record or None for each key. Up to 1,000 keys with one {hash tag} are read at one moment."""
        return _run(self._inner.get_many(keys))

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
        """Applies operations atomically. Returns False, and changes nothing, if a condition or a bound fails."""
        return _run(self._inner.batch(operations))

    def scan(self, prefix: str) -> Iterator[Record]:
        """Yields the records with a prefix, in key order."""
        return _items(self._inner._scan(_prefix(prefix)))

    def watch(self, prefix: str) -> Iterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on only `close` ends it."""
        return _items(_Watch(self._inner, _prefix(prefix)).next)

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
    def __init__(self, client: AsyncClient, prefix: bytes) -> None:
        self._client = client
        self._prefix = prefix
        self._closing = client._nodes.pool.closing
        self._last: dict[str, Record] | None = None
        self._etag: str | None = None

    async def next(self) -> list[dict[str, Record]] | None:
        while not self._closing.is_cancelled:
            try:
                records = await self._poll()
            except KvdError as error:
                if error.code == "cancelled" or (self._last is not None and error.status in _TRANSIENT):
                    continue
                raise
            if records is not None and records != self._last:
                self._last = records
                return [dict(records)]
        return None

    async def _poll(self) -> dict[str, Record] | None:
        nodes, query = self._client._nodes, {"prefix": self._prefix, "limit": 10000, "read": "quorum"}
        if self._etag is None and self._last is not None:
            # A node can wait for only one page. So a larger prefix is polled.
            await nodes.runtime.sleep(1, self._closing)
        known, wait = ({}, None) if self._etag is None else ({"If-None-Match": self._etag}, _POLL_SECONDS)
        reply = await nodes.request("GET", "keys", query, headers=known, wait=wait, scope=self._closing)
        if reply.status == 304:
            return None
        self._etag = None if "kvd-cursor" in reply.headers else reply.headers["etag"]
        if self._etag is not None:
            return {record.key: record for record in map(_record_of, reply.documents)}
        next_page, records = self._client._scan(self._prefix, self._closing), {}
        while (page := await next_page()) is not None:
            records.update({record.key: record for record in page})
        return records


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
        self._background: object = None

    async def release(self) -> None:
        """If the cluster does not answer soon, the lease expires. In a forked child, this does nothing."""
        await self._release(is_hurried=False)

    async def __aenter__(self: _HeldT) -> _HeldT:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._release(is_hurried=kind is not None and not issubclass(kind, Exception))

    def _stop(self) -> None:
        self._released.cancel()

    async def _release(self, is_hurried: bool) -> None:
        if self._owner != self._nodes.pool.owner:
            return
        self._stop()
        if self._lease is not None and not await self._revoke(_HURRIED_SECONDS, _Scope()) and not is_hurried:
            await self._revoke(max(_RELEASE_SECONDS, self._ttl / 10) - _HURRIED_SECONDS, self._closing)
        if self._closing.is_cancelled:
            self._nodes.pool.close_idle()

    async def _revoke(self, timeout: float, scope: _Scope) -> bool:
        """Returns whether the cluster has answered."""
        try:
            await self._ask("DELETE", "leases/", min(timeout, self._nodes.timeout), scope)
        except KvdError as error:
            return error.status not in _TRANSIENT
        return True

    async def _ask(self, method: str, path: str, timeout: float | None, scope: _Scope) -> None:
        await self._nodes.request(method, path, {"key": self._name, "lease": self._lease}, timeout=timeout, scope=scope)

    async def _new_lease(self, timeout: float | None, scope: _Scope) -> str:
        query = {"key": self._name, "ttl": _duration(self._ttl)}
        reply = await self._nodes.request("POST", "leases/", query, timeout=timeout, scope=scope)
        return str(reply.documents[0]["lease"])


class AsyncLease(_Held):
    """A lease that renews itself. Pass `id` to a put. Stop working when the event `lost` is set."""

    id: str
    lost: asyncio.Event
    _renewal_path = "leases/"
    _cancel_expiry: Callable[[], None] | None = None

    async def _grant(self) -> AsyncLease:
        await self._begin(await self._new_lease(None, self._closing), self._nodes.timeout)
        return self

    async def _begin(self, lease: str, timeout: float) -> None:
        self.id = self._lease = lease
        self.lost = self._nodes.runtime.event()
        self._released = _Scope()
        try:
            # The request may have waited, so only a renewal tells from when the time to live counts.
            await self._renew(min(timeout, self._ttl * 2 / 5), self._closing)
        except BaseException:
            await self._release(is_hurried=True)
            raise
        self._background = self._nodes.runtime.spawn(self._keep())

    async def _keep(self) -> None:
        while not self.lost.is_set():
            try:
                await self._nodes.runtime.sleep(self._ttl / 5, self._released)
                await self._renew(self._ttl * 2 / 5, self._released)
            except KvdError as error:
                if error.status not in _TRANSIENT:
                    self._stop()

    async def _renew(self, timeout: float, scope: _Scope) -> None:
        # The holder counts from before it sends, and stops a third early, so its time ends before the cluster's.
        stop_at = time.monotonic() + self._ttl * 2 / 3
        await self._ask("PUT", self._renewal_path, timeout, scope)
        if self._cancel_expiry is not None:
            self._cancel_expiry()
        self._cancel_expiry = self._nodes.runtime.call_later(stop_at - time.monotonic(), self._stop)

    def _stop(self) -> None:
        self.lost.set()
        super()._stop()
        if self._cancel_expiry is not None:
            self._cancel_expiry()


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

        poll = 0.0
        while True:
            try:
                # After a lost response, the lock of that attempt blocks the next until its time to live ends.
                reply = await self._nodes.request("POST", "locks/", query, body=holder, wait=poll,
                                                  timeout=timeout_after(poll), scope=self._closing)
                self.fence = int(reply.documents[0]["fence"])
                self.check = _record(self._name, holder, reply.revision, None).check
                await self._begin(reply.documents[0]["lease"], timeout_after(0))
                return self
            except KvdError as error:
                if error.status == 412 and await self._has_plain_record(timeout_after(0)):
                    raise KvdError(error.code, _NOT_A_LOCK, error.status, error.outcome) from None
                if error.status not in _TRANSIENT | {409, 412} or time.monotonic() >= until:
                    raise
            poll = max(0, min(_POLL_SECONDS, until - time.monotonic()))

    async def _has_plain_record(self, timeout: float) -> bool:
        with contextlib.suppress(KvdError):
            record = await self._client._get(self._name, timeout, self._closing)
            return record is not None and record.lease is None
        return False


class AsyncRegistration(_Held):
    """A record that is kept. `problem` says why it may be missing, and is None after a check that has found it."""

    def __init__(self, client: AsyncClient, key: str, value: str | bytes, ttl: float) -> None:
        super().__init__(client, key, ttl)
        self.problem: KvdError | None = None
        self._value = _value(value)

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
            if is_last or error.status not in (409, 412):
                raise
            return False
        return True

    async def _keep(self) -> None:
        while not self._released.is_cancelled:
            try:
                await self._nodes.runtime.sleep(self._ttl / 5, self._released)
                await self._assert_record(self._ttl * 2 / 5, self._released)
                self.problem = None
            except KvdError as error:
                self.problem = self.problem if self._released.is_cancelled else error

    async def _assert_record(self, timeout: float | None, scope: _Scope) -> None:
        try:
            if self._lease is not None:
                await self._ask("PUT", "leases/", timeout, scope)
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
        lost: object = lease.lost
        assert isinstance(lost, threading.Event)
        self.id = lease.id
        self.lost = lost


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
            self.check()
            yield
        finally:
            self._aborts.discard(abort)

    def check(self, outcome: str | None = None) -> None:
        if self.is_cancelled:
            raise KvdError("cancelled", "the client was closed", 499, outcome) from None


class _Pool:
    """What belongs to one process or event loop. After a fork, a reply on a shared socket could reach the parent."""

    def __init__(self, runtime: _Threads | _Tasks, nodes: int) -> None:
        self.owner = runtime.owner()
        self.slots = runtime.slots()
        self.closing = _Scope()
        self.ordinary: set[_Scope] = set()
        self.idle: list[list[_Connection]] = [[] for _ in range(nodes)]

    def close_idle(self, node: int | None = None) -> None:
        for connections in self.idle if node is None else [self.idle[node]]:
            with contextlib.suppress(IndexError):
                while True:
                    connections.pop().close()


class _Nodes:
    """Sends requests to the nodes of a cluster."""

    def __init__(self, urls: Sequence[str], token: str | None, ca_file: str | None, timeout: float,
                 runtime: _Threads | _Tasks) -> None:
        self._urls = _parse_urls(urls)
        if token and not token.strip().isprintable():
            raise ValueError("the token must be one line of text")
        self._headers = {"Authorization": f"Bearer {token.strip()}"} if token else {}
        self._tls = ssl.create_default_context(cafile=ca_file)
        self._node = 0
        self._pools: dict[object, _Pool] = {}
        self.timeout = timeout
        self.runtime = runtime

    @property
    def pool(self) -> _Pool:
        owner = self.runtime.owner()
        if owner not in self._pools:
            # Of the threads that come here together, all must get the same pool.
            self._pools.setdefault(owner, _Pool(self.runtime, len(self._urls)))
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

    async def request(self, method: str, path: str, query: Mapping[str, object], *,
                      headers: Mapping[str, str] | None = None, body: bytes = b"", wait: float | None = None,
                      timeout: float | None = None, scope: _Scope | None = None) -> _Reply:
        """A request with a scope belongs to a watch or a lease, and must not queue behind others."""
        timeout = self.timeout if timeout is None else timeout
        request = _Request(method, path, query, {**self._headers, **(headers or {})}, body)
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
        pause = 0.02
        is_unknown = False
        while True:
            node, now = self._node, time.monotonic()
            wait = None if wait_until is None else max(0, wait_until - now)
            # The node answers by its own timeout. The margin of a quarter lets that answer arrive.
            limit = max(0.001, min(timeout / 3, 60, (deadline - now - (wait or 0)) / 1.25))
            try:
                return await self._attempt(node, request, limit, wait, scope)
            except KvdError as error:
                is_unknown = is_unknown or error.outcome == "unknown"
                if error.status in _TRANSIENT:
                    self._node = (node + 1) % len(self._urls)
                # An attempt with hardly any time would only hide this error.
                if error.status not in _TRANSIENT or time.monotonic() + pause >= deadline - min(timeout / 10, 1):
                    outcome = "unknown" if is_unknown and error.code not in _VERDICTS else "not_applied"
                    error.outcome = outcome if request.is_write else None
                    raise
            # After a cancellation, the next attempt raises it with the right outcome.
            with contextlib.suppress(KvdError):
                await self.runtime.sleep(random.uniform(pause / 2, pause), scope)
            pause = min(2 * pause, 0.5)

    async def _attempt(self, node: int, request: _Request, limit: float, wait: float | None, scope: _Scope) -> _Reply:
        url, pool, began = self._urls[node], self.pool, time.monotonic()
        try:
            connection, is_open = pool.idle[node].pop(), True
        except IndexError:
            connection, is_open = self.runtime.connection(), False
        is_reusable = False
        try:
            with scope.aborting(connection.abort):
                if not is_open:
                    await connection.open(url, self._tls if url.scheme == "https" else None, began + limit)
                    is_open = True
                until = began + (wait or 0) + limit * 1.25
                await connection.send(request.encode(url, limit, wait), until)
                reply, is_reusable = await _ReplyReader(connection, until, limit * 1.25).read()
        except (OSError, ValueError) as cause:
            scope.check("unknown" if is_open else None)
            pool.close_idle(node)
            if is_open:
                raise KvdError("connection_lost", f"{url.netloc}: {cause}", outcome="unknown") from cause
            advice = _UNTRUSTED if isinstance(cause, ssl.SSLCertVerificationError) else ""
            raise KvdError("unreachable", f"{url.netloc}: {cause}{advice}") from cause
        finally:
            if is_reusable and not scope.is_cancelled and len(pool.idle[node]) < _CONNECTIONS:
                pool.idle[node].append(connection)
            else:
                connection.close()
        if reply.status in (200, 304) or (reply.status == 404 and "etag" in reply.headers):
            return reply
        raise _error(reply)


# HTTP/1.1. The standard library has no client for asyncio, and its blocking one cannot be aborted while it connects.


class _Request(NamedTuple):
    method: str
    path: str
    query: Mapping[str, object]
    headers: Mapping[str, str]
    body: bytes

    @property
    def is_write(self) -> bool:
        return self.method != "GET" and self.path != "get"

    def encode(self, url: urllib.parse.SplitResult, limit: float, wait: float | None) -> bytes:
        timing = {"timeout": _duration(limit), "wait": None if wait is None else _duration(wait)}
        fields = {name: value for name, value in {**self.query, **timing}.items() if value is not None}
        target = f"{url.path.rstrip('/')}/v1/{self.path}?{urllib.parse.urlencode(fields)}"
        headers = {"Host": url.netloc, "Content-Length": len(self.body), **self.headers}
        lines = [f"{self.method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
        return "\r\n".join([*lines, "", ""]).encode() + self.body


class _Reply(NamedTuple):
    status: int
    headers: Mapping[str, str]
    body: bytes

    @property
    def revision(self) -> str:
        # A compressing proxy may have added W/ before the quotes.
        return self.headers["etag"].split('"')[1]

    @property
    def documents(self) -> list[Any]:
        return [json.loads(line) for line in self.body.splitlines()]


class _ReplyReader:
    """A reply must begin before `until`. After that, each further part may take `patience` seconds."""

    def __init__(self, connection: _Connection, until: float, patience: float) -> None:
        self._connection = connection
        self._until = until
        self._patience = patience
        self._buffer = bytearray()

    async def read(self) -> tuple[_Reply, bool]:
        """Also returns whether the connection can take another request."""
        first, *lines = (await self._through(b"\r\n\r\n")).decode("latin-1").split("\r\n")
        version, status, *_ = first.split(" ")
        headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
        is_reusable = version == "HTTP/1.1" and headers.get("connection", "").lower() != "close"
        if status in ("204", "304"):
            body = b""
        elif "transfer-encoding" in headers:
            body = await self._chunks()
        elif "content-length" in headers:
            body = await self._take(int(headers["content-length"]))
        else:
            while await self._receive():
                pass
            body, is_reusable = bytes(self._buffer), False
        return _Reply(int(status), headers, body), is_reusable

    async def _chunks(self) -> bytes:
        chunks = []
        while size := int((await self._through(b"\r\n")).split(b";")[0], 16):
            chunks.append((await self._take(size + 2))[:size])
        while await self._through(b"\r\n"):
            pass
        return b"".join(chunks)

    async def _through(self, end: bytes) -> bytes:
        while (length := self._buffer.find(end)) < 0:
            if len(self._buffer) > 1 << 16:
                raise ValueError("the response is not HTTP")
            await self._fill(len(self._buffer) + 1)
        return (await self._take(length + len(end)))[:length]

    async def _take(self, length: int) -> bytes:
        await self._fill(length)
        taken = bytes(self._buffer[:length])
        del self._buffer[:length]
        return taken

    async def _fill(self, length: int) -> None:
        while len(self._buffer) < length:
            if not await self._receive():
                raise ConnectionError("the connection was closed")

    async def _receive(self) -> bool:
        data = await self._connection.receive(self._until)
        self._buffer += data
        self._until = time.monotonic() + self._patience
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

    def event(self) -> Any:
        return threading.Event()

    def connection(self) -> _Connection:
        return _SocketConnection()

    def spawn(self, work: Coroutine[Any, Any, None]) -> object:
        thread = threading.Thread(target=_run, args=(work,), name="kvd-lease", daemon=True)
        thread.start()
        return thread

    def call_later(self, seconds: float, action: Callable[[], None]) -> Callable[[], None]:
        timer = threading.Timer(seconds, action)
        timer.daemon = True
        timer.start()
        return timer.cancel

    async def sleep(self, seconds: float, scope: _Scope) -> None:
        # An Event could deadlock if a signal handler of the waiting thread set it.
        gate = threading.Lock()
        gate.acquire()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):
                gate.release()

        with scope.aborting(wake):
            gate.acquire(timeout=seconds)
        scope.check()


class _Tasks:
    def owner(self) -> object:
        return asyncio.get_running_loop()

    def has_ended(self, owner: object) -> bool:
        return isinstance(owner, asyncio.AbstractEventLoop) and owner.is_closed()

    def slots(self) -> asyncio.Semaphore | None:
        return asyncio.Semaphore(_CONNECTIONS)

    def event(self) -> Any:
        return asyncio.Event()

    def connection(self) -> _Connection:
        return _StreamConnection()

    def spawn(self, work: Coroutine[Any, Any, None]) -> object:
        return asyncio.create_task(work)

    def call_later(self, seconds: float, action: Callable[[], None]) -> Callable[[], None]:
        return asyncio.get_running_loop().call_later(seconds, action).cancel

    async def sleep(self, seconds: float, scope: _Scope) -> None:
        gate = asyncio.get_running_loop().create_future()
        with scope.aborting(gate.cancel):
            await asyncio.wait([gate], timeout=seconds)
        scope.check()


class _SocketConnection:
    """`until` is a time of `time.monotonic`. Only `abort` may be called from another thread."""

    _socket: socket.socket | None = None
    _is_aborted = False

    async def open(self, url: urllib.parse.SplitResult, tls: ssl.SSLContext | None, until: float) -> None:
        addresses = socket.getaddrinfo(url.hostname, _port(url), type=socket.SOCK_STREAM)
        for left, (family, kind, protocol, _, address) in enumerate(addresses, 1 - len(addresses)):
            try:
                self._socket = socket.socket(family, kind, protocol)
                self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._limited(until).connect(address)
                break
            except OSError:
                self.close()
                if left == 0:
                    raise
        if tls is not None:
            plain = self._limited(until)
            self._socket = secure = tls.wrap_socket(plain, server_hostname=url.hostname, do_handshake_on_connect=False)
            self._limited(until)
            secure.do_handshake()

    async def send(self, data: bytes, until: float) -> None:
        self._limited(until).sendall(data)

    async def receive(self, until: float) -> bytes:
        return self._limited(until).recv(1 << 16)

    def abort(self) -> None:
        self._is_aborted = True
        if self._socket is not None:
            with contextlib.suppress(OSError):
                # The method of SSLSocket would drop the TLS state while another thread uses it.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()

    def _limited(self, until: float) -> socket.socket:
        if self._socket is None or self._is_aborted:
            raise ConnectionAbortedError("the connection was aborted")
        self._socket.settimeout(max(0.001, until - time.monotonic()))
        return self._socket


class _StreamConnection:
    """It does without `asyncio.wait_for`, which can swallow a cancellation before Python 3.12."""

    _opening: asyncio.Task[tuple[asyncio.StreamReader, asyncio.StreamWriter]] | None = None

    async def open(self, url: urllib.parse.SplitResult, tls: ssl.SSLContext | None, until: float) -> None:
        self._opening = asyncio.create_task(asyncio.open_connection(url.hostname, _port(url), ssl=tls))
        await asyncio.wait([self._opening], timeout=until - time.monotonic())
        if not self._opening.done() or self._opening.cancelled():
            raise TimeoutError("timed out")
        self._reader, self._writer = self._opening.result()

    async def send(self, data: bytes, until: float) -> None:
        if self._writer.is_closing():
            raise ConnectionError("the connection was closed")
        self._writer.write(data)

    async def receive(self, until: float) -> bytes:
        timer = asyncio.get_running_loop().call_later(
            until - time.monotonic(), self._reader.set_exception, TimeoutError("timed out"))
        try:
            return await self._reader.read(1 << 16)
        finally:
            timer.cancel()

    def abort(self) -> None:
        opening = self._opening
        if opening is not None and not opening.cancel() and not opening.cancelled() and opening.exception() is None:
            opening.result()[1].transport.abort()

    close = abort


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
        raise _invalid(f"'{name}' must be from {least:g} to {most:g} seconds, not {seconds}")
    return float(number)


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
    parsed = []
    with contextlib.suppress(ValueError):
        parsed = [urllib.parse.urlsplit(str(url)) for url in urls]
    if any("@" in url.netloc for url in parsed):
        raise ValueError("a URL must not contain a user or a password: pass the secret as the argument token")
    # A password with a slash looks like a port, and reading such a port raises an error that quotes it.
    with contextlib.suppress(ValueError):
        if parsed and all(url.scheme in ("http", "https") and url.hostname and url.port != 0 for url in parsed):
            return parsed
    raise ValueError('urls must be a list such as ["https://host1:7402", "https://host2:7402"]')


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


def _error(reply: _Reply) -> KvdError:
    try:
        failure = json.loads(reply.body)
        # The advice for other failures is about retries, which the client has made already.
        advice = f": {failure['advice']}" if reply.status in (400, 413) and failure.get("advice") else ""
        return KvdError(failure["error"], failure["message"] + advice, reply.status, failure["outcome"])
    except (ValueError, KeyError, TypeError):
        # A proxy has answered, perhaps after it passed the request on.
        outcome = "unknown" if reply.status >= 500 else None
        return KvdError("http_error", f"status {reply.status}", reply.status, outcome)


def _record(key: bytes, value: bytes, revision: str, lease: str | None) -> Record:
    record = Record(key.decode(errors="surrogateescape"), value, revision)
    record.lease = lease
    return record


def _record_of(line: Mapping[str, Any]) -> Record:
    return _record(_bytes(line["key"]), _bytes(line["value"]), line["revision"], line.get("lease"))


def _bytes(field: Mapping[str, str]) -> bytes:
    return field["utf8"].encode() if "utf8" in field else base64.b64decode(field["base64"])


def _field(data: bytes) -> dict[str, str]:
    return {"base64": base64.b64encode(data).decode()}


def _duration(seconds: float) -> str:
    return f"{math.ceil(seconds * 1000)}ms"


def _port(url: urllib.parse.SplitResult) -> int:
    return url.port or (443 if url.scheme == "https" else 80)
