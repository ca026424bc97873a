"""Name lookup."""

from __future__ import annotations

import contextlib
import ipaddress
import socket
import time
import urllib.parse
from collections.abc import Sequence

from .cancellation import _Scope
from .connections import _Address
from .limits import _HEAD_START_SECONDS, _LOOK_SECONDS
from .runtimes import _Tasks, _Threads

# How long a name lookup may take while no node's address is known.
_LOOKUP_SECONDS = 60.0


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
