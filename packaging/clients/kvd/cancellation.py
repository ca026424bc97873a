"""The cancellation of requests and pauses."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

from .errors import KvdError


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
