"""Leases, locks and registrations."""

from __future__ import annotations

import asyncio
import math
import os
import random
import socket
import threading
import time
from collections.abc import Coroutine, Generator
from typing import TYPE_CHECKING, Any, TypeVar

from .arguments import _key, _seconds, _value
from .cancellation import _Scope
from .deadlines import _Deadline, _boot_time
from .documents import _record
from .errors import _TRANSIENT, KvdError, _is_conflict, _is_refusal
from .http import _Reply, _duration
from .limits import _FIRST_POLL_SECONDS, _HURRIED_SECONDS, _POLL_SECONDS
from .reads import _get_one
from .records import _Duration
from .runtimes import _run

if TYPE_CHECKING:
    from .api import AsyncClient

# How long a request may take beyond the end of a lock's wait.
_OVERTIME_SECONDS = 1.0
# How long a release usually tries.
_RELEASE_SECONDS = 2.0
_NOT_A_LOCK = "the key has a record that is not a lock"
_HeldT = TypeVar("_HeldT", bound="_Held")
_BlockingT = TypeVar("_BlockingT", bound="_BlockingHeld")


class _Held:
    """Has a lease, which it renews in the background until its release."""

    def __init__(self, client: AsyncClient, name: str, ttl: _Duration) -> None:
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
                # After any other failure, the lease may live on. Then the deadline decides.
                if error.code in ("lease_gone", "condition_failed"):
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
    _is_given_up = False

    async def release(self) -> None:
        """If the cluster does not answer soon, the lease expires. The block's end then reports no loss."""
        self._is_given_up = True
        await super().release()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        is_lost = self._owner == self._nodes.pool.owner and not self._is_given_up and self.lost.is_set()
        self._is_given_up = True
        await super().__aexit__(kind)
        if is_lost and kind is None:
            raise KvdError("lease_gone", "the lock was lost before its block ended: another holder may have run")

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
                self.check = _record(self._name, holder, reply.revision).check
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
            # If many waits ended together, the pool would have no room for their connections.
            poll = max(0, min(_POLL_SECONDS * random.uniform(0.5, 1), until - time.monotonic()))


class AsyncRegistration(_Held):
    """A record that is kept. `problem` says why it may be missing, and is None after a check that has found it."""

    def __init__(self, client: AsyncClient, key: str, value: str | bytes, ttl: _Duration) -> None:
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
        record = await _get_one(self._nodes, self._name, "quorum", timeout, scope)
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
