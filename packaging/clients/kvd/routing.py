"""The choice of a node, and retries."""

from __future__ import annotations

import base64
import contextlib
import math
import os
import random
import re
import ssl
import time
import urllib.parse
import uuid
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from .cancellation import _Scope
from .connections import _Connection
from .discovery import _SOURCES, _find_cluster, _parse_cluster, _parse_urls
from .documents import _answer
from .errors import _PORTS, _TRANSIENT, KvdError, _WrongServer, _is_refusal
from .http import _Reply, _ReplyReader, _Request, _Undo
from .limits import _CONNECTIONS, _FIRST_POLL_SECONDS, _HURRIED_SECONDS, _POLL_SECONDS
from .names import _Resolver
from .runtimes import _Tasks, _Threads
from .tls import _OLD_NODE, _OTHER_KEY, _Login, _Trust

if TYPE_CHECKING:
    from .gathering import _Gatherer

# The outcomes that the cluster stores under an idempotency key. They hold for all attempts.
_VERDICTS = {"condition_failed", "not_a_number", "lease_gone"}
# After a failure, the watches of a process return about so far apart. Their handshakes would delay the renewals.
_WATCH_GAP_SECONDS = 0.05
# A node ends a TLS handshake after this time.
_HANDSHAKE_SECONDS = 5.0
# An idempotency id outlasts its request by this margin. A reading of the cluster's time is used for as long.
_ID_MARGIN_SECONDS = 60.0
_UUID_SECONDS = 3600.0
_UNTRUSTED = f"ca_file must name the output of 'kvctl cluster ca', or the port is wrong. {_PORTS}"
_DATA_PORT = "A connection string needs the data port of a secured cluster, usually 7400"
_CleanUp = Callable[[_Scope], Coroutine[Any, Any, object]]

# The watches of all clients that wait for a change.
_waiting_watches: set[object] = set()


class _Ids:
    """Makes idempotency ids that end soon after their request. The cluster would keep a UUID for an hour."""

    # The cluster's time, and the monotonic and the wall time from before the request that has read it.
    _reading = (0.0, -math.inf, -math.inf)

    def learn(self, reply: _Reply, sent: tuple[float, float]) -> None:
        if (text := reply.headers.get("kvd-time")) and re.fullmatch(r"[1-9][0-9]{0,14}", text):
            self._reading = (int(text) / 1000, *sent)

    def new(self, timeout: float) -> str:
        cluster, monotonic, wall = self._reading
        age, lifetime = time.monotonic() - monotonic, timeout + _ID_MARGIN_SECONDS
        # The wall clock only discards a reading: it reveals a suspend, which the monotonic clock misses.
        if max(age, time.time() - wall) > _ID_MARGIN_SECONDS or lifetime > _UUID_SECONDS:
            return str(uuid.uuid4())
        return f"{int((cluster + age + lifetime) * 1000)}:{base64.urlsafe_b64encode(os.urandom(15)).decode()}"


class _Route:
    """Chooses a process's node. Each client prefers the nodes in a random order, so a node's clients disperse."""

    def __init__(self, count: int) -> None:
        self.pid = os.getpid()
        self._order = list(range(count))
        # The processes of a fleet may all seed the module's generator alike.
        random.SystemRandom().shuffle(self._order)
        self.node = self._order[0]
        self._failed_at: dict[int, float] = {}

    def succeed(self) -> None:
        self._failed_at.clear()

    def fail(self, node: int, attempts: Sequence[int]) -> None:
        """Moves on, unless another request has done so. `attempts` counts those of this request for each node."""
        self._failed_at[node] = time.monotonic()
        if attempts[self.node] > 0:
            self.node = min(self._order, key=lambda other: (attempts[other], self._failed_at.get(other, -math.inf)))


class _Failures:
    """The failed attempts of a request. `advice` is for those that have no answer and no known cause."""

    def __init__(self, count: int, advice: str) -> None:
        self._advice = advice
        self.attempts = [0] * count
        self.is_unknown = False
        self._wrong: dict[int, bool] = {}
        self._answered: KvdError | None = None
        self._advised: KvdError | None = None

    def add(self, node: int, error: KvdError) -> KvdError:
        """Returns the error to report. A node that is down must not hide what another one has said."""
        self.attempts[node] += 1
        self.is_unknown = self.is_unknown or error.outcome == "unknown"
        cause = error.__cause__
        self._wrong[node] = isinstance(cause, _WrongServer)
        if isinstance(cause, _WrongServer) and sum(self._wrong.values()) == len(self.attempts):
            return KvdError(cause.code, error.args[1], cause.status)
        if error.status != 0:
            self._answered = self._answered if error.code == "http_error" else error
            return error
        if str(error).endswith((_UNTRUSTED, _OTHER_KEY, _OLD_NODE)):
            self._advised = error
        else:
            error.args = error.code, error.args[1] + self._advice
        return self._answered or self._advised or error


class _Pool:
    """What belongs to one process or event loop. After a fork, a reply on a shared socket could reach the parent."""

    def __init__(self, runtime: _Threads | _Tasks, urls: Sequence[urllib.parse.SplitResult]) -> None:
        self.owner = runtime.owner()
        self.slots = runtime.slots()
        self.closing = _Scope()
        self.ordinary: set[_Scope] = set()
        self.idle: list[list[_Connection]] = [[] for _ in urls]
        self.resolver = _Resolver(urls, runtime)
        # One for each consistency of reads.
        self.gatherers: dict[str, _Gatherer] = {}

    def take_idle(self, node: int) -> _Connection | None:
        try:
            while not (connection := self.idle[node].pop()).is_quiet():
                connection.close()
            return connection
        except IndexError:
            return None

    def close_idle(self, node: int | None = None) -> None:
        for connections in self.idle if node is None else [self.idle[node]]:
            with contextlib.suppress(IndexError):
                while True:
                    connections.pop().close()


class _Nodes:
    """Sends requests to the nodes of a cluster."""

    def __init__(self, urls: str | Sequence[str] | None, token: str | None, ca_file: str | None, timeout: float,
                 runtime: _Threads | _Tasks) -> None:
        self._login: _Login | None = None
        if urls is None or isinstance(urls, str):
            if token or ca_file:
                raise ValueError(f"token and ca_file go only with a list of URLs: {_SOURCES}")
            self._urls, self._login = _find_cluster() if urls is None else _parse_cluster(urls)
        else:
            self._urls = _parse_urls(urls)
        if token and not token.strip().isprintable():
            raise ValueError("the token must be one line of text")
        self._headers = {"Authorization": f"Bearer {token.strip()}"} if token else {}
        # Loading the system's authorities takes as long as twenty requests.
        needs_trust = ca_file or any(url.scheme == "https" for url in self._urls)
        self._trust = _Trust(ca_file, is_pinned=self._login is not None) if needs_trust else None
        self._route = _Route(len(self._urls))
        # Until a node has answered, a wrong port looks like an outage.
        self._setup_advice = f". Check that the node runs. {_DATA_PORT if self._login else _PORTS}"
        self.ids = _Ids()
        self._pools: dict[object, _Pool] = {}
        self.timeout = timeout
        self.runtime = runtime

    @property
    def pool(self) -> _Pool:
        owner = self.runtime.owner()
        if owner not in self._pools:
            # Of the threads that come here together, all must get the same pool.
            self._pools.setdefault(owner, _Pool(self.runtime, self._urls))
            for other in [other for other in list(self._pools) if self.runtime.has_ended(other)]:
                self._pools.pop(other, None)
        return self._pools[owner]

    def close(self) -> None:
        pool = self.pool
        closing, pool.closing = pool.closing, _Scope()
        closing.cancel()
        pool.close_idle()
        running = pool.ordinary.copy()

        def cancel_running() -> None:
            for scope in running:
                scope.cancel()

        if running:
            self.runtime.call_later(_HURRIED_SECONDS, cancel_running)

    async def clean_up(self, work: _CleanUp) -> None:
        """Runs work that a cancellation must not end. The caller waits a little, because its program may end next."""
        await self.runtime.sleep(_HURRIED_SECONDS, self.detach(work, _HURRIED_SECONDS))

    def detach(self, work: _CleanUp, grace: float) -> _Scope:
        """After `grace`, the work ends with `close` or with its event loop. The result is cancelled at its end."""
        scope, pool = _Scope(), self.pool
        closing = pool.closing
        until = time.monotonic() + grace

        def hurry() -> None:
            self.runtime.call_later(until - time.monotonic(), scope.cancel)

        async def run() -> None:
            with closing.aborting(hurry):
                await work(scope)
            if closing.is_cancelled:
                pool.close_idle()

        self.runtime.detach(run(), hurry, then=scope.cancel)
        return scope

    async def request(self, method: str, path: str, query: Mapping[str, object], *,
                      headers: Mapping[str, str] | None = None, body: bytes = b"", wait: float | None = None,
                      timeout: float | None = None, scope: _Scope | None = None, lines: int = 1,
                      undo: _Undo | None = None, keys: Sequence[str] | None = None, is_queued: bool = False,
                      is_gathered: bool = False) -> _Reply:
        """A request with a scope belongs to a watch or a lease, and does not wait behind others unless `is_queued`."""
        timeout = self.timeout if timeout is None else timeout
        headers = {**self._headers, **headers} if headers else self._headers
        request = _Request(method, path, query, headers, body, lines, undo, keys, is_gathered)
        pool, now = self.pool, time.monotonic()
        wait_until = None if wait is None else now + wait
        deadline = now + (wait or 0) + timeout
        own = None
        if scope is None:
            scope = own = _Scope()
            pool.ordinary.add(own)
        try:
            if pool.slots is None or not (own or is_queued):
                return await self._repeat(pool, request, wait_until, deadline, timeout, scope)
            async with pool.slots:
                if time.monotonic() < deadline:
                    return await self._repeat(pool, request, wait_until, deadline, timeout, scope)
            outcome = "not_applied" if request.is_write else None
            raise KvdError("deadline_exceeded", "earlier requests took all connections", 0, outcome)
        finally:
            if own is not None:
                pool.ordinary.discard(own)

    async def _repeat(self, pool: _Pool, request: _Request, wait_until: float | None, deadline: float, timeout: float,
                      scope: _Scope) -> _Reply:
        """Repeats a request on one node after the other, until it succeeds, fails for good, or its time is over."""
        if self._route.pid != os.getpid():
            self._route = _Route(len(self._urls))
        pause = 0.02
        failures = None
        patience = 0.0
        while True:
            node, now = self._route.node, time.monotonic()
            wait = None if wait_until is None else max(0, wait_until - now)
            # The node answers by its own timeout. The margin of a quarter lets that answer arrive.
            limit = max(0.001, min(timeout / 3, 60, (deadline - now - (wait or 0)) / 1.25))
            try:
                scope.check()
                connect_limit = max(limit, min(patience, deadline - now))
                connection = pool.take_idle(node) or await self._connect(node, connect_limit, scope)
                return await self._attempt(pool, node, connection, request, limit, wait, scope)
            except KvdError as failure:
                failures = failures or _Failures(len(self._urls), self._setup_advice)
                error = failures.add(node, failure)
                if not _is_refusal(failure):
                    self._route.fail(node, failures.attempts)
                # Either that node hangs, or many clients connect at once. Then giving up again would add to the load.
                if request.is_renewal and failure.code == "unreachable" and time.monotonic() - now >= limit:
                    patience = _HANDSHAKE_SECONDS
            may_pass = error.status in _TRANSIENT or (error.code == "http_error" and 0 in failures.attempts)
            # A full disk refuses renewals only for a moment.
            may_pass = may_pass or (request.is_renewal and error.code == "disk_full")
            # An attempt with too little time would only hide this error. Under overload, a write may wait for 2 s.
            is_refused = error.code == "overloaded" and request.is_write and not failures.is_unknown
            needed = min(timeout / 2, 2.5) if is_refused else min(timeout / 10, 1)
            if not may_pass or request.is_gathered or time.monotonic() + pause >= deadline - needed:
                is_verdict = error.code in _VERDICTS and "Idempotency-Key" in request.headers
                outcome = "unknown" if failures.is_unknown and not is_verdict else "not_applied"
                error.outcome = outcome if request.is_write else None
                raise error
            watches = len(_waiting_watches) if request.method == "GET" and wait is not None else 0
            spread = min(watches * _WATCH_GAP_SECONDS, _POLL_SECONDS, (deadline - time.monotonic()) / 2)
            # After a cancellation, the next attempt raises it with the right outcome.
            await self.runtime.sleep(random.uniform(pause / 2, max(pause, spread)), scope)
            # A fleet of watches must not add to the overload of the nodes.
            pause = min(4 * pause, 4) if watches and error.code == "overloaded" else min(2 * pause, 0.5)

    async def _connect(self, node: int, limit: float, scope: _Scope) -> _Connection:
        """Each step has the whole limit, so that a slow one does not fail the next."""
        url = self._urls[node]
        connection = self.runtime.connection()
        try:
            addresses = await self.pool.resolver.addresses(node, limit, scope)
            with scope.aborting(connection.abort):
                tls = self._trust.context if self._trust and url.scheme == "https" else None
                await connection.open(addresses, self._login.server_name if self._login else url.hostname, tls, limit)
                if self._login is not None:
                    await connection.send(self._login.secret_for(connection.tls), time.monotonic() + limit)
            return connection
        except BaseException as cause:
            connection.close()
            if not isinstance(cause, (OSError, ValueError)):
                raise
            scope.check()
            advice = f". {_UNTRUSTED}" if isinstance(cause, ssl.SSLCertVerificationError) else ""
            raise KvdError("unreachable", f"{url.netloc}: {cause}{advice}") from cause

    async def _attempt(self, pool: _Pool, node: int, connection: _Connection, request: _Request, limit: float,
                       wait: float | None, scope: _Scope) -> _Reply:
        url = self._urls[node]
        sent = time.monotonic(), time.time()
        reader = _ReplyReader(connection, limit * 1.25)
        is_handed_on = False
        waits_long = (wait or 0) > _FIRST_POLL_SECONDS

        def abort_soon() -> None:
            if waits_long:
                connection.end_sending()
            self.runtime.call_later(_HURRIED_SECONDS, connection.abort)

        try:
            with scope.aborting(connection.abort if request.undo is None else abort_soon):
                await connection.send(request.encode(url, limit, wait), time.monotonic() + limit * 1.25)
                if waits_long:
                    with connection.keepalive(limit):
                        reply, is_reusable = await reader.read(wait or 0)
                else:
                    reply, is_reusable = await reader.read(wait or 0)
            answer = _answer(request, reply)
            self.ids.learn(reply, sent)
            if is_reusable and not scope.is_cancelled and len(pool.idle[node]) < _CONNECTIONS:
                is_handed_on = True
                pool.idle[node].append(connection)
        except (OSError, ValueError) as cause:
            scope.check("unknown")
            pool.close_idle(node)
            raise KvdError("connection_lost", f"{url.netloc}: {cause}", outcome="unknown") from cause
        except BaseException as cause:
            if request.undo is not None and not is_handed_on and not isinstance(cause, (KvdError, GeneratorExit)):
                is_handed_on = True
                # This ends the node's wait, and the node still answers. A proxy may drop that answer, though.
                if waits_long:
                    connection.end_sending()
                await self.clean_up(lambda own: self._undo_late(request, connection, reader, own))
            raise
        finally:
            if not is_handed_on:
                connection.close()
        if isinstance(answer, KvdError):
            if answer.status in _TRANSIENT:
                scope.check(answer.outcome)
            raise answer
        self._route.succeed()
        self._setup_advice = ""
        return answer

    async def _undo_late(self, request: _Request, connection: _Connection, reader: _ReplyReader, scope: _Scope) -> None:
        with contextlib.suppress(OSError, ValueError, KvdError):
            with contextlib.closing(connection), scope.aborting(connection.abort):
                reply, _ = await reader.read(_FIRST_POLL_SECONDS)
            answer = _answer(request, reply)
            if request.undo is not None and isinstance(answer, _Reply):
                await request.undo(answer, scope)
