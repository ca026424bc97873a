"""The two runtimes, threads and asyncio. Only they and their connections block or suspend."""

from __future__ import annotations

import asyncio
import contextlib
import os
import threading
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Iterator, Sequence
from typing import Any, TypeVar, Union

from .cancellation import _Scope
from .connections import _Connection, _SocketConnection, _StreamConnection
from .deadlines import _Deadline, _TaskLost, _ThreadLost
from .limits import _CONNECTIONS

_T = TypeVar("_T")
# Returns the next items of a scan or a watch, and None at the end.
_Pager = Callable[[], Coroutine[Any, Any, Union[Sequence[_T], None]]]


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
