"""Sends the gets of one turn of an event loop in one request.

A group is sealed before its request is sent. So each get is read after it began, and sees every write that was
acknowledged by then.

The request has one short attempt. Each get that it does not answer goes on alone, in its caller's task. So retries,
errors and cancellations are those of a single get.
"""

from __future__ import annotations

import asyncio
import time
from typing import Any

from .cancellation import _Scope
from .errors import KvdError
from .limits import _GATHERED_KEYS
from .reads import _get_one, _get_together
from .records import Record
from .routing import _Nodes

_ALONE = object()


class _Group:
    def __init__(self) -> None:
        self.began = time.monotonic()
        self.scope = _Scope()
        self.gets: list[tuple[bytes, asyncio.Future[Any]]] = []
        self.callers = 0
        self.task: asyncio.Task[None] | None = None

    def release(self, _: object = None) -> None:
        for _, result in self.gets:
            if not result.done():
                result.set_result(_ALONE)


class _Gatherer:
    """Belongs to one event loop. A get leaves at once if no other one runs."""

    def __init__(self, nodes: _Nodes, read: str) -> None:
        self._nodes = nodes
        self._read = read
        self._loop = asyncio.get_running_loop()
        self._ordinary = nodes.pool.ordinary
        self._running = 0
        self._open: _Group | None = None

    async def get(self, key: bytes) -> Record | None:
        self._running += 1
        try:
            return await (_get_one(self._nodes, key, self._read) if self._running == 1 else self._join(key))
        finally:
            self._running -= 1

    async def _join(self, key: bytes) -> Record | None:
        group = self._open
        if group is None or len(group.gets) == _GATHERED_KEYS:
            group = self._open = _Group()
            self._loop.call_soon(self._seal, group)
        answer = self._loop.create_future()
        group.gets.append((key, answer))
        group.callers += 1
        self._ordinary.add(group.scope)
        try:
            result: Record | None = await answer
            if result is not _ALONE:
                return result
            left = max(0.001, group.began + self._nodes.timeout - time.monotonic())
            return await _get_one(self._nodes, key, self._read, left, group.scope, is_queued=True)
        finally:
            group.callers -= 1
            if group.callers == 0:
                self._ordinary.discard(group.scope)
                if group.task is not None:
                    group.task.cancel()

    def _seal(self, group: _Group) -> None:
        if self._open is group:
            self._open = None
        group.gets = [get for get in group.gets if not get[1].done()]
        if len(group.gets) < 2:
            group.release()
        else:
            group.task = self._loop.create_task(self._send(group))
            group.task.add_done_callback(group.release)

    async def _send(self, group: _Group) -> None:
        keys = [key.decode("utf-8", "surrogateescape") for key, _ in group.gets]
        try:
            results = await _get_together(self._nodes, keys, self._read, group.scope)
        except KvdError:
            return
        for (_, answer), result in zip(group.gets, results):
            if not (answer.done() or isinstance(result, KvdError)):
                answer.set_result(result)
