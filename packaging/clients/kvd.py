"""A client of kvd's HTTP API, for Python 3.9 or later. Copy this file into your project.

The guide is docs/how-to/use-python-and-node.md. MIT licence.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import math
import os
import random
import socket
import ssl
import threading
import time
import urllib.parse
import uuid
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

# After these statuses, another node or a later attempt may succeed. 0 stands for no response.
_TRANSIENT = {0, 429, 502, 503, 504}
# The outcomes that the cluster stores under an idempotency key. They hold for all attempts.
_VERDICTS = {"condition_failed", "not_a_number", "lease_gone"}
# Without one of these parameters, a node would take a default, such as all keys.
_REQUIRED = ("key", "prefix", "by")
# A node that hangs delays a watch or a lock for this many seconds, plus the time of one attempt.
_POLL_SECONDS = 10.0
# The least time that a request gets at the end of a lock's wait, and for a release.
_LAST_SECONDS = 2.0
_NOT_A_LOCK = "the key has a record that is not a lock: use another key, or delete the record"
_UNTRUSTED = ". ca_file must name the output of 'kvctl cluster ca'"


class KvdError(Exception):
    """A failed request. For a write, `outcome` is "not_applied", or "unknown" if it may have taken effect."""

    def __init__(self, code: str, message: str, status: int = 0, outcome: str | None = None) -> None:
        super().__init__(code, message)
        self.code = code
        self.status = status
        self.outcome = outcome

    def __str__(self) -> str:
        return ": ".join(self.args)


class Record(NamedTuple):
    key: str
    value: bytes
    revision: str

    @property
    def text(self) -> str:
        return self.value.decode()


class _Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def revision(self) -> str:
        # A compressing proxy may have added W/ before the quotes.
        return str(self.headers["ETag"]).split('"')[1]

    @property
    def documents(self) -> list[Any]:
        return [json.loads(line) for line in self.body.splitlines()]


class Client:
    """Is safe for threads and forks. Writes are strong and apply at most once. Reads use a quorum.

    A request tries the nodes in turn for `timeout` seconds, each for a third of that. All durations are in seconds.
    """

    def __init__(self, urls: Sequence[str], token: str | None = None, ca_file: str | None = None,
                 timeout: float = 15) -> None:
        self._urls = _parse_urls(urls)
        if token and not token.strip().isprintable():
            raise ValueError("the token must be one line of text")
        self._headers = {"Authorization": f"Bearer {token.strip()}"} if token else {}
        self._tls = ssl.create_default_context(cafile=ca_file)
        self._timeout = timeout
        self._node = 0
        self._pid = os.getpid()
        self._idle: list[list[http.client.HTTPConnection]] = [[] for _ in self._urls]

    def get(self, key: str) -> Record | None:
        """Returns None if the key has no record."""
        reply = self._request("GET", "keys/", {"key": key, "read": "quorum"})
        return None if reply.status == 404 else Record(key, reply.body, reply.revision)

    def put(self, key: str, value: str | bytes, ttl: float | None = None) -> str:
        """Returns the new revision."""
        return self._write("PUT", "keys/", {"key": key, "ttl": _duration(ttl)}, value).revision

    def compare_and_set(self, key: str, revision: str | None, value: str | bytes, ttl: float | None = None) -> bool:
        """Puts the value only if the record has this revision. None requires that the key has no record."""
        condition = {"If-None-Match": "*"} if revision is None else {"If-Match": f'"{revision}"'}
        with _unless_condition_fails():
            self._write("PUT", "keys/", {"key": key, "ttl": _duration(ttl)}, value, condition)
            return True
        return False

    def delete(self, key: str) -> bool:
        """Returns whether the key had a record."""
        return bool(self._write("DELETE", "keys/", {"key": key}).documents[0]["existed"])

    def add(self, key: str, by: int = 1, *, min: int | None = None, max: int | None = None,
            ttl: float | None = None) -> int | None:
        """Returns the counter's new value. If that would be out of bounds, it changes nothing and returns None."""
        query = {"key": key, "by": by, "min": min, "max": max, "ttl": _duration(ttl)}
        with _unless_condition_fails():
            return int(self._write("POST", "add/", query).documents[0]["sum"])
        return None

    def batch(self, operations: Sequence[Mapping[str, object]]) -> bool:
        """Applies operations such as {"op": "put", "key": "{tag}k", "value": "v"} atomically.

        Returns False, and changes nothing, if a condition or a bound fails.
        """
        with _unless_condition_fails():
            self._write("POST", "batch", {}, json.dumps(list(operations)))
            return True
        return False

    def scan(self, prefix: str) -> Iterator[Record]:
        """Yields the records with a prefix, in key order."""
        cursor = None
        while True:
            reply = self._request("GET", "keys", {"prefix": prefix, "read": "quorum", "cursor": cursor})
            yield from _records(reply)
            cursor = reply.headers["Kvd-Cursor"]
            if cursor is None:
                return

    def watch(self, prefix: str) -> Iterator[dict[str, Record]]:
        """Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage."""
        last = None
        known: dict[str, str] = {}
        while True:
            try:
                reply = self._request("GET", "keys", {"prefix": prefix, "limit": 10000}, known, wait=_POLL_SECONDS)
                if reply.status == 304:
                    continue
                # A node can wait for only one page. So a larger prefix is polled.
                is_large = "Kvd-Cursor" in reply.headers
                records = {record.key: record for record in (self.scan(prefix) if is_large else _records(reply))}
            except KvdError as error:
                if last is None or error.status not in _TRANSIENT:
                    raise
                continue
            known = {} if is_large else {"If-None-Match": reply.headers["ETag"]}
            if records != last:
                last = records
                yield dict(records)
            if is_large:
                time.sleep(1)

    def lock(self, key: str, ttl: float = 15, wait: float = math.inf) -> Lock:
        """Acquires a lock, for a `with` statement. Raises "condition_failed" if it is still held after `wait`.

        An outage prolongs the wait by up to 3 seconds. A `wait` of 0 makes one request, with the usual timeout.
        """
        if ttl is None:
            raise TypeError("a lock needs a ttl, not None")
        until = time.monotonic() + wait
        poll = 0.0
        while True:
            # A request's last attempt may begin just before its timeout, so a request gets only half of the rest.
            rest = max(0, until - time.monotonic() - poll)
            timeout = min(self._timeout, rest / 2 + _LAST_SECONDS) if wait > 0 else self._timeout
            try:
                query = {"key": key, "ttl": _duration(ttl)}
                # After a lost response, the lock of that attempt blocks the next until its time to live ends.
                reply = self._request("POST", "locks/", query, {}, socket.gethostname().encode(), poll, timeout)
                return Lock(self, key, ttl, reply, timeout)
            except KvdError as error:
                if error.status == 412 and self._has_plain_record(key, timeout):
                    raise KvdError(error.code, _NOT_A_LOCK, error.status, error.outcome) from None
                if error.status not in _TRANSIENT | {409, 412} or time.monotonic() >= until:
                    raise
            poll = max(0, min(_POLL_SECONDS, until - time.monotonic()))

    def close(self) -> None:
        """Closes the idle connections."""
        for node in range(len(self._urls)):
            self._close_idle(node)

    def _has_plain_record(self, key: str, timeout: float) -> bool:
        with contextlib.suppress(KvdError):
            reply = self._request("GET", "keys/", {"key": key, "read": "quorum"}, timeout=timeout)
            return reply.status == 200 and "Kvd-Lease" not in reply.headers
        return False

    def _write(self, method: str, path: str, query: Mapping[str, object], body: str | bytes = b"",
               headers: Mapping[str, str] | None = None) -> _Reply:
        if not isinstance(body, (str, bytes, bytearray)):
            raise TypeError(f"a value must be str or bytes, not {type(body).__name__}")
        headers = {**(headers or {}), "Idempotency-Key": str(uuid.uuid4())}
        return self._request(method, path, query, headers, body.encode() if isinstance(body, str) else body)

    def _request(self, method: str, path: str, query: Mapping[str, object], headers: Mapping[str, str] | None = None,
                 body: bytes = b"", wait: float | None = None, timeout: float | None = None) -> _Reply:
        """Repeats a request on one node after the other, until it succeeds, fails for good, or its time is over."""
        for name in _REQUIRED:
            if name in query and query[name] is None:
                raise TypeError(f"the argument '{name}' must not be None")
        timeout = self._timeout if timeout is None else timeout
        wait_until = time.monotonic() + (wait or 0)
        pause = 0.02
        is_unknown = False
        while True:
            node = self._node
            wait_left = max(0, wait_until - time.monotonic())
            limit = min(timeout / 3, 60)
            timing = {"timeout": _duration(limit), "wait": None if wait is None else _duration(wait_left)}
            fields = {name: value for name, value in {**query, **timing}.items() if value is not None}
            target = f"/v1/{path}?{urllib.parse.urlencode(fields, errors='surrogateescape')}"
            try:
                return self._attempt(node, method, target, headers or {}, body, limit, wait_left)
            except KvdError as error:
                is_unknown = is_unknown or error.outcome == "unknown"
                if error.status in _TRANSIENT:
                    self._node = (node + 1) % len(self._urls)
                if error.status not in _TRANSIENT or time.monotonic() + pause >= wait_until + timeout:
                    outcome = "unknown" if is_unknown and error.code not in _VERDICTS else "not_applied"
                    error.outcome = None if method == "GET" else outcome
                    raise
            time.sleep(random.uniform(pause / 2, pause))
            pause = min(2 * pause, 0.5)

    def _attempt(self, node: int, method: str, target: str, headers: Mapping[str, str], body: bytes, limit: float,
                 wait: float) -> _Reply:
        url = self._urls[node]
        connection = None
        try:
            connection = self._connection(node, limit)
            # The node answers by its own timeout. The margin lets that answer arrive.
            connection.sock.settimeout(wait + limit * 1.25)
            connection.request(method, url.path.rstrip("/") + target, body, {**self._headers, **headers})
            response = connection.getresponse()
            reply = _Reply(response.status, response.headers, response.read())
        except (OSError, http.client.HTTPException) as cause:
            self._close_idle(node)
            if connection is None:
                advice = _UNTRUSTED if isinstance(cause, ssl.SSLCertVerificationError) else ""
                raise KvdError("unreachable", f"{url.netloc}: {cause}{advice}") from cause
            connection.close()
            raise KvdError("connection_lost", f"{url.netloc}: {cause}", outcome="unknown") from cause
        if connection.sock is not None:
            self._idle[node].append(connection)
        if reply.status in (200, 304) or (reply.status == 404 and "ETag" in reply.headers):
            return reply
        raise _error(reply)

    def _connection(self, node: int, timeout: float) -> http.client.HTTPConnection:
        if self._pid != os.getpid():
            # After a fork, the parent still uses these sockets, so a reply could reach the wrong process.
            self._idle = [[] for _ in self._urls]
            self._pid = os.getpid()
        with contextlib.suppress(IndexError):
            return self._idle[node].pop()
        url = self._urls[node]
        connection = (http.client.HTTPSConnection(url.netloc, timeout=timeout, context=self._tls)
                      if url.scheme == "https" else http.client.HTTPConnection(url.netloc, timeout=timeout))
        connection.connect()
        return connection

    def _close_idle(self, node: int) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle[node].pop().close()


class Lock:
    """A held lock, which a thread renews. Stop working when the event `lost` is set.

    A paused process runs on before it notices. So put `check` into each batch, and pass `fence` to other systems.
    """

    def __init__(self, client: Client, key: str, ttl: float, reply: _Reply, timeout: float = math.inf) -> None:
        lease = reply.documents[0]
        self.fence = int(lease["fence"])
        self.check = {"op": "check", "key": key, "if_version": reply.revision}
        self.lost = threading.Event()
        self._client = client
        self._pid = os.getpid()
        self._ttl = ttl
        self._query = {"key": key, "lease": lease["lease"]}
        self._expiry: threading.Timer | None = None
        try:
            # The request may have waited, so only a renewal tells from when the time to live counts.
            self._renew(timeout)
        except KvdError:
            self.release()
            raise
        threading.Thread(target=self._keep, daemon=True).start()

    def release(self) -> None:
        """If the cluster does not answer soon, the lock expires. In a forked child, this does nothing."""
        if self._pid != os.getpid():
            return
        self.lost.set()
        if self._expiry is not None:
            self._expiry.cancel()
        timeout = min(self._client._timeout, max(_LAST_SECONDS, self._ttl / 10))
        with contextlib.suppress(KvdError):
            self._client._request("DELETE", "locks/", self._query, timeout=timeout)

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    def _keep(self) -> None:
        while not self.lost.wait(self._ttl / 5):
            try:
                self._renew()
            except KvdError as error:
                if error.status not in _TRANSIENT:
                    self.lost.set()

    def _renew(self, timeout: float = math.inf) -> None:
        # The holder counts from before it sends, and stops a third early, so its time ends before the cluster's.
        stop_at = time.monotonic() + self._ttl * 2 / 3
        self._client._request("PUT", "locks/", self._query, timeout=min(timeout, self._ttl * 2 / 5))
        if self._expiry is not None:
            self._expiry.cancel()
        self._expiry = threading.Timer(stop_at - time.monotonic(), self.lost.set)
        self._expiry.daemon = True
        self._expiry.start()


@contextlib.contextmanager
def _unless_condition_fails() -> Iterator[None]:
    try:
        yield
    except KvdError as error:
        if error.code != "condition_failed":
            raise


def _parse_urls(urls: Sequence[str]) -> list[urllib.parse.SplitResult]:
    """No message repeats a URL, which may contain a secret."""
    parsed = []
    with contextlib.suppress(ValueError):
        parsed = [urllib.parse.urlsplit(str(url)) for url in urls]
    if any("@" in url.netloc for url in parsed):
        raise ValueError("a URL must not contain a user or a password: pass the secret as the argument token")
    # A password with a slash looks like a port, and reading such a port raises an error that quotes it.
    with contextlib.suppress(ValueError):
        if parsed and all(url.scheme in ("http", "https") and url.port != 0 for url in parsed):
            return parsed
    raise ValueError('urls must be a list such as ["https://host1:7402", "https://host2:7402"]')


def _error(reply: _Reply) -> KvdError:
    try:
        failure = json.loads(reply.body)
        return KvdError(failure["error"], failure["message"], reply.status, failure["outcome"])
    except (ValueError, KeyError, TypeError):
        # A proxy has answered, perhaps after it passed the request on.
        outcome = "unknown" if reply.status >= 500 else None
        return KvdError("http_error", f"status {reply.status}", reply.status, outcome)


def _records(reply: _Reply) -> list[Record]:
    return [Record(_bytes(line["key"]).decode(errors="surrogateescape"), _bytes(line["value"]), line["revision"])
            for line in reply.documents]


def _bytes(field: Mapping[str, str]) -> bytes:
    return field["utf8"].encode() if "utf8" in field else base64.b64decode(field["base64"])


def _duration(seconds: float | None) -> str | None:
    return None if seconds is None else f"{math.ceil(seconds * 1000)}ms"
