"""The clock of a lease's holder, and the events that read it."""

from __future__ import annotations

import asyncio
import math
import mmap
import os
import threading
import time
from typing import Any, Literal

from .limits import _LOOK_SECONDS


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


def _boot_time() -> float:
    """Unlike `time.monotonic` on Linux and macOS, it advances while the host is suspended."""
    clock = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))
    return time.monotonic() if clock is None else time.clock_gettime(clock)
