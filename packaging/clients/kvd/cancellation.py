"""The cancellation of requests and pauses."""

from __future__ import annotations

from collections.abc import Callable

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

    def aborting(self, abort: Callable[[], object]) -> _Aborting:
        return _Aborting(self, abort)

    def check(self, outcome: str | None = None) -> None:
        if self.is_cancelled:
            raise KvdError("cancelled", "the client was closed", 499, outcome) from None


class _Aborting:
    """Each request enters one, and `contextlib.contextmanager` would cost three times as much."""

    __slots__ = ("_scope", "_abort")

    def __init__(self, scope: _Scope, abort: Callable[[], object]) -> None:
        self._scope = scope
        self._abort = abort

    def __enter__(self) -> None:
        self._scope._aborts.add(self._abort)
        if self._scope.is_cancelled:
            self._abort()

    def __exit__(self, *_: object) -> None:
        self._scope._aborts.discard(self._abort)
