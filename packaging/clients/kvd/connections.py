"""TCP and TLS connections, for threads and for asyncio."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import select
import selectors
import socket
import ssl
import time
from collections.abc import Iterator, Sequence
from typing import Any, Union

from .limits import _HEAD_START_SECONDS, _LOOK_SECONDS, _REPLY_BYTES

_Connection = Union["_SocketConnection", "_StreamConnection"]
# A socket's family, and the argument of its `connect`.
_Address = tuple[int, Any]
# From 128 KiB on, each buffer would be mapped anew.
_RECEIVE_BYTES = 100 << 10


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
    # With it, the socket does not block, which saves half of the system calls. Windows has none, and uses timeouts.
    _poll: Any = None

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
        if hasattr(select, "poll"):
            self._socket.setblocking(False)
            self._poll = select.poll()
            self._poll.register(self._socket, select.POLLIN)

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
        if self._poll is not None and not self._is_aborted and not self._is_readable(0):
            return True
        try:
            idle = self._limited(0)
            idle.setblocking(False)
            idle.recv(1)
        except OSError as error:
            return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
        return False

    async def send(self, data: bytes, until: float) -> None:
        if self._poll is None:
            return self._limited(until).sendall(data)
        try:
            sent = self._usable().send(data)
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            sent = 0
        if sent < len(data):
            self._limited(until).sendall(memoryview(data)[sent:])
            self._usable().setblocking(False)

    async def receive(self, until: float) -> bytes:
        if self._poll is None:
            return self._limited(until).recv(_RECEIVE_BYTES)
        while True:
            usable = self._usable()
            if not self._is_readable(max(1, 1000 * (until - time.monotonic()))):
                raise TimeoutError("timed out")
            try:
                return usable.recv(_RECEIVE_BYTES)
            except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                # A part of a TLS record has arrived, or a record without data.
                if time.monotonic() > until:
                    raise TimeoutError("timed out") from None

    def _is_readable(self, timeout_ms: float) -> bool:
        return bool((isinstance(self._socket, ssl.SSLSocket) and self._socket.pending()) or self._poll.poll(timeout_ms))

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
        usable = self._usable()
        usable.settimeout(max(0.001, until - time.monotonic()))
        return usable

    def _usable(self) -> socket.socket:
        if self._socket is None or self._is_aborted:
            raise ConnectionAbortedError("the connection was aborted")
        return self._socket


class _StreamConnection(asyncio.Protocol):
    """It does without `asyncio.wait_for`, which can swallow a cancellation before Python 3.12."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._socket: socket.socket | None = None
        self._transport: Any = None
        self._received = bytearray()
        self._arrival: asyncio.Future[None] = self._loop.create_future()
        self._wakes = 0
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
        self._wakes += 1
        self._end_wait()

    def _end_wait(self) -> None:
        if not self._arrival.done():
            self._arrival.set_result(None)

    async def _wait(self, seconds: float) -> bool:
        """Returns whether something has happened. What has arrived while the loop was blocked counts as in time."""
        wakes = self._wakes
        for limit in seconds, 0.005:
            self._arrival = self._loop.create_future()
            timer = self._loop.call_later(limit, self._end_wait)
            try:
                await self._arrival
            finally:
                timer.cancel()
            if self._wakes != wakes:
                return True
        return False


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

    # macOS has another name for the idle time.
    idle = "TCP_KEEPIDLE" if hasattr(socket, "TCP_KEEPIDLE") else "TCP_KEEPALIVE"
    for name, value in (idle, 2), ("TCP_KEEPINTVL", 1), ("TCP_KEEPCNT", max(3, round(limit) - 2)):
        set_option(socket.IPPROTO_TCP, name, value)
    set_option(socket.SOL_SOCKET, "SO_KEEPALIVE", 1)
    yield
    set_option(socket.SOL_SOCKET, "SO_KEEPALIVE", 0)
