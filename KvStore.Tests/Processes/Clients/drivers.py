"""Gives the three clients one interface. A record becomes its text, and its key names a holder."""

import asyncio
import functools
import json
import os
import pathlib
import subprocess
import threading
import time
import uuid
from concurrent.futures import Future
from typing import Any
from unittest import mock

import kvd

# Each of the many clients would load the system's authorities.
mock.patch("ssl.create_default_context").start()


class Blocking:
    kind: Any = kvd.Client

    def __init__(self) -> None:
        self._client = functools.cache(lambda urls, timeout: self.kind(cluster_of(urls), timeout=timeout))
        self._open: dict[str, Any] = {}
        self._copies: dict[str, list[Any]] = {}

    def set_environment(self, variables: dict[str, str | None]) -> None:
        for name, text in variables.items():
            if text is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = text
        self._client.cache_clear()

    def set_clock_error(self, seconds: float) -> None:
        mock.patch("time.time", lambda: time.time_ns() / 1e9 + seconds).start()

    def call(self, urls: Any, timeout: float, method: str, key: Any, *rest: Any) -> Any:
        kv = self._client(urls, timeout)
        if method in ("lock", "grant", "register"):
            wait = rest[1] if len(rest) > 1 else 0
            options: Any = {"lock": {"wait": wait}, "grant": {}, "register": {"value": "v"}}[method]
            self._open[key] = self._run(lambda: getattr(kv, method)(key, ttl=rest[0], **options))
            return True
        if method == "is_lost":
            return self._open[key].lost.is_set()
        if method == "has_problem":
            return self._open[key].problem is not None
        if method == "release":
            return self._run(self._open[key].release)
        if method == "scan":
            records = kv.scan(key, paged=any(rest))
            return texts(list(iter(lambda: self._next(records), None)))
        if method == "watch":
            watch = self._open.setdefault(key, self._run(lambda: kv.watch(key)))
            copy = self._next(watch)
            result = texts(list(copy.values()))
            # A caller may change its copy, and the watch must not.
            assert not any(self._copies.setdefault(key, []))
            copy.clear()
            self._copies[key].append(copy)
            return result
        return texts(self._run(lambda: getattr(kv, method)(key, *rest)))

    def _run(self, call: Any) -> Any:
        return call()

    def _next(self, items: Any) -> Any:
        return next(items, None)


class Asyncio(Blocking):
    kind = kvd.AsyncClient

    def __init__(self) -> None:
        super().__init__()
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def call(self, urls: Any, timeout: float, method: str, key: Any, *rest: Any) -> Any:
        if method == "begin_gets":
            kv = self._client(urls, timeout)
            return self._run(lambda: self._open.update({each: asyncio.create_task(kv.get(each)) for each in key}))
        if method == "cancel_get":
            return self._run(self._open[key].cancel)
        if method == "end_get":
            self._run(lambda: asyncio.wait([self._open[key]]))
            return "cancelled" if self._open[key].cancelled() else texts(self._open[key].result())
        if method == "close":
            return self._run(self._client(urls, timeout).close)
        return super().call(urls, timeout, method, key, *rest)

    def _run(self, call: Any) -> Any:
        async def run() -> Any:
            result = call()
            return await result if hasattr(result, "__await__") else result

        return asyncio.run_coroutine_threadsafe(run(), self._loop).result()

    def _next(self, items: Any) -> Any:
        try:
            return self._run(items.__anext__)
        except StopAsyncIteration:
            return None


class Node:
    def __init__(self) -> None:
        command = ["node", str(pathlib.Path(__file__).with_name("driver.mjs"))]
        self._process: Any = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._pending: dict[str, Future[Any]] = {}
        threading.Thread(target=self._read, daemon=True).start()

    def set_environment(self, variables: dict[str, str | None]) -> None:
        self.call(None, 0, "set_environment", variables)

    def set_clock_error(self, seconds: float) -> None:
        self.call(None, 0, "set_clock_error", seconds)

    def call(self, urls: Any, *call: Any) -> Any:
        name = uuid.uuid4().hex
        self._pending[name] = Future()
        self._process.stdin.raw.write(json.dumps([name, cluster_of(urls), *call]).encode() + b"\n")
        result, failure = self._pending[name].result(timeout=90)
        if failure:
            raise kvd.KvdError(*failure)
        return result

    def _read(self) -> None:
        for line in self._process.stdout:
            name, *answer = json.loads(line)
            self._pending[name].set_result(answer)


def cluster_of(urls: Any) -> Any:
    return urls.split() if str(urls).startswith("http") else urls


def texts(result: Any) -> Any:
    return [texts(each) for each in result] if isinstance(result, list) else getattr(result, "text", result)
