"""HTTP/1.1.

The standard library has no client for asyncio, and its blocking one cannot be aborted while it connects.
"""

from __future__ import annotations

import functools
import math
import re
import time
import urllib.parse
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import Any, NamedTuple

from .cancellation import _Scope
from .connections import _Connection
from .limits import _GATHERED_SECONDS, _REPLY_BYTES

_HEAD_BYTES = 1 << 20
_UNESCAPED = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-/"
_USUAL_START = b"HTTP/1.1 200 OK\r\n"
_Undo = Callable[["_Reply", _Scope], Coroutine[Any, Any, None]]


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
    # The keys of a get, which its columns leave out.
    keys: Sequence[str] | None
    # It then has one short attempt, and each key has its own failure.
    is_gathered: bool

    @property
    def is_write(self) -> bool:
        return self.method != "GET" and self.path not in ("get", "changes")

    @property
    def is_renewal(self) -> bool:
        return self.method == "PUT" and self.path in ("leases/", "locks/")

    def encode(self, url: urllib.parse.SplitResult, limit: float, wait: float | None) -> bytes:
        root, host = _root_and_host(url)
        head = f"{self.method} {root}/v1/{self.path}?"
        for name, value in self.query.items():
            if value is not None:
                data = value if isinstance(value, bytes) else str(value).encode()
                head += f"{name}={urllib.parse.quote_from_bytes(data) if data.rstrip(_UNESCAPED) else data.decode()}&"
        head += f"timeout={_duration(min(limit, _GATHERED_SECONDS) if self.is_gathered else limit)}"
        if wait is not None:
            head += f"&wait={_duration(wait)}"
        head += f" HTTP/1.1\r\nHost: {host}\r\nAccept-Encoding: identity\r\nContent-Length: {len(self.body)}\r\n"
        for name, value in self.headers.items():
            head += f"{name}: {value}\r\n"
        return f"{head}\r\n".encode() + self.body


class _Reply(NamedTuple):
    status: int
    headers: Mapping[str, str]
    body: bytes
    documents: Sequence[Any] = ()
    # The decoded columns, if the body has them.
    records: list[Any] | None = None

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
        if not self._buffer:
            data = await self._connection.receive(self._head_until)
            self._buffer += data
            headers, start = _usual_head(data)
            if "content-length" in headers and "transfer-encoding" not in headers and "connection" not in headers:
                length = int(headers["content-length"])
                if start + length == len(data):
                    return _Reply(200, headers, data[start:]), True
                self._position, self._head_until = start, None
                return _Reply(200, headers, await self._take(length)), self._position == len(self._buffer)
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
        return memoryview(self._buffer)[self._position - length:self._position].tobytes()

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


def _usual_head(data: bytes) -> tuple[dict[str, str], int]:
    """Returns the headers of a success whose head has arrived in one piece, and where its body starts. Or none."""
    end = data.find(b"\r\n\r\n")
    if end < len(_USUAL_START) or not data.startswith(_USUAL_START):
        return {}, 0
    head = data[len(_USUAL_START):end].decode("latin-1")
    lines, headers = head.split("\r\n"), {}
    # A line may also end without the carriage return.
    if head.count("\n") == len(lines) - 1:
        for line in lines:
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
    return headers, end + 4


@functools.lru_cache(maxsize=256)
def _root_and_host(url: urllib.parse.SplitResult) -> tuple[str, str]:
    host = url.netloc
    if not host.isascii():
        host = (url.hostname or "").encode("idna").decode() + (f":{url.port}" if url.port else "")
    # The zone of an IPv6 address has a meaning only on this host.
    return url.path.rstrip("/"), re.sub(r"%.*]", "]", host)


def _duration(seconds: float) -> str:
    return f"{math.ceil(seconds * 1000)}ms"
