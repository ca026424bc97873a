"""The Python scenarios of ClientFaultTests. Arguments: the scenario, the port of a node's API, and its authority."""

import asyncio
import contextlib
import itertools
import os
import re
import select
import shutil
import signal
import socket
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from kvd import AsyncClient, Client, KvdError

scenario, port, ca = sys.argv[1], int(sys.argv[2]), sys.argv[3]
urls = [f"http://127.0.0.1:{port}"]
kv = Client(urls, ca_file=ca, timeout=60)
key = uuid.uuid4().hex


class Relay:
    """Passes bytes to and from the node. It first calls `on_request` or `on_answer` with each part."""

    def __init__(self) -> None:
        self.on_request: Callable[[bytes], object] = len
        self.on_answer: Callable[[bytes], object] = len
        self._sockets = [socket.create_server(("127.0.0.1", 0))]
        self.port = self._sockets[0].getsockname()[1]
        self.urls = [f"http://127.0.0.1:{self.port}"]
        threading.Thread(target=self._accept, daemon=True).start()

    def stop(self) -> None:
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def drop_connections(self) -> None:
        for each in self._sockets[1:]:
            each.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, node = self._sockets[0].accept()[0], socket.socket()
                node.connect(("127.0.0.1", port))
                self._sockets.append(client)
                for way in (client, node, "on_request"), (node, client, "on_answer"):
                    threading.Thread(target=self._pass, args=way, daemon=True).start()

    def _pass(self, source: socket.socket, target: socket.socket, hook: str) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                getattr(self, hook)(data)
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def together(*jobs: Callable[[], object]) -> None:
    with ThreadPoolExecutor(len(jobs)) as pool:
        list(pool.map(lambda job: job(), jobs))


def both_reach(url: str, timeout: float) -> None:
    together(lambda: Client([url], ca_file=ca, timeout=timeout).get(key),
             lambda: asyncio.run(AsyncClient([url], ca_file=ca, timeout=timeout).get(key)))


def resolve(hosts: list[str], delay: Callable[[int], object] = int) -> None:
    def look_up(name: str, service: int, *_: object, **__: object) -> list[Any]:
        delay(service)
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (host, service)) for host in hosts]

    mock.patch("socket.getaddrinfo", look_up).start()


def untrusted_certificate() -> None:
    """Only the first attempt gets an answer."""
    relay = Relay()
    hellos = itertools.count()
    relay.on_request = lambda data: data.startswith(b"\x16") and next(hellos) > 0 and threading.Event().wait()
    try:
        Client([f"https://127.0.0.1:{relay.port}"], timeout=6).put(key, "v")
    except KvdError as error:
        assert "ca_file" in str(error) and error.outcome == "not_applied", error
    else:
        raise AssertionError("the client has trusted the node")


def slow_lookups() -> None:
    """The holder's lookups become slow when its node stops. The others take longer than a whole request may."""
    first, second = Relay(), Relay()
    mock.patch("random.SystemRandom.shuffle").start()
    slow = {port}
    resolve(["127.0.0.1"], lambda service: service in slow and time.sleep(4.5))

    def fail_over() -> None:
        with Client([f"http://localhost:{relay.port}" for relay in (first, second)]).lock(key, ttl=6) as held:
            slow.update([first.port, second.port])
            first.stop()
            assert not held.lost.wait(4.2)

    together(fail_over, lambda: both_reach(f"https://localhost:{port}", timeout=4))


def slow_connections() -> None:
    # A listener with a full backlog drops each SYN, and nothing listens at the second address.
    with socket.create_server(("127.0.0.2", port), backlog=0), socket.create_connection(("127.0.0.2", port)):
        resolve(["127.0.0.2", "127.0.0.3", "127.0.0.2", "127.0.0.1"])
        both_reach(f"https://localhost:{port}", timeout=15)

    # The handshake and the answer each take most of an attempt's 3 s.
    resolve(["127.0.0.1"])
    relay = Relay()
    relay.on_request = lambda data: len(data) > 150 and time.sleep(2)
    both_reach(f"https://localhost:{relay.port}", timeout=9)


async def blocked_loop() -> None:
    relay, is_sent = Relay(), threading.Event()
    akv, impatient = AsyncClient(urls), AsyncClient(relay.urls, timeout=3)
    async with akv.lock(key, ttl=3) as held, akv.grant(key, 3) as lease, akv.register(key + "web", "v", 3) as web:
        relay.on_request = lambda _: is_sent.set()
        relay.on_answer = lambda _: time.sleep(0.05)
        read = asyncio.create_task(impatient.get(key + "free"))
        await asyncio.to_thread(is_sent.wait)
        with kv.lock(key):
            until(lambda: kv.get(key + "web") is None)
            assert held.lost.is_set() and lease.lost.is_set() and web.problem
        assert await read is None
        async with impatient.lock(key + "free", wait=0):
            await asyncio.to_thread(until, lambda: web.problem is None)
        assert await held.lost.wait()
        # After an explicit release, the end of the block reports no loss.
        await held.release()


def in_child(check: Callable[[], object]) -> int:
    child = os.fork()
    if child == 0:
        os._exit(0 if check() else 1)
    return child


def fork() -> None:
    relay = Relay()
    with kv.lock(key, ttl=4) as kept:
        cut = Client(relay.urls, timeout=1).lock(key + "cut", ttl=2)
        children = [in_child(lambda: not kept.lost.wait(3)),
                    in_child(lambda: kv.lock(key + "cut") and cut.lost.is_set())]
        relay.stop()
        assert [os.waitpid(child, 0)[1] for child in children] == [0, 0]
        children = [in_child(lambda: kv.lock(key) and kept.lost.is_set()), in_child(lambda: kept.lost.wait(20))]
    assert [os.waitpid(child, 0)[1] for child in children] == [0, 0]


async def suspend() -> None:
    """Only the boot clock counts the hour."""
    real = time.clock_gettime
    asked, awaited, web = kv.lock(key, 600), kv.grant(key, 600), kv.register(key + "web", "v", 600)
    lease = await AsyncClient(urls).grant(key, 600)
    waits = asyncio.gather(lease.lost.wait(), asyncio.to_thread(awaited.lost.wait, 20))
    assert not (await asyncio.wait([waits], timeout=0.1))[0] and not asked.lost.is_set() and web.problem is None
    with mock.patch("time.clock_gettime", lambda clock: real(clock) + 3600 * (clock == time.CLOCK_BOOTTIME)):
        assert asked.lost.is_set() and web.problem
        assert all(await asyncio.wait_for(waits, 10))


async def use(akv: AsyncClient) -> None:
    async with akv.lock(key, ttl=600):
        pass


def wait_until_free() -> None:
    kv.lock(key, wait=20).release()


async def cancel_at_each_step() -> None:
    akv = AsyncClient([f"https://127.0.0.1:{port}"], ca_file=ca)
    for steps in itertools.count():
        task = asyncio.create_task(use(akv))
        await asyncio.wait([task], timeout=0.0002 * 1.3**steps)
        if task.done():
            return task.result()
        # Some frameworks repeat a cancellation at each `await`.
        while task.cancel() and steps % 2:
            await asyncio.sleep(0)
        await asyncio.wait([task])
        assert task.cancelled()
        await asyncio.to_thread(wait_until_free)


async def cancel_before_late_answer(has_waited: bool) -> None:
    relay, is_granted, may_answer = Relay(), threading.Event(), threading.Event()
    relay.on_answer = lambda data: b"kvd.lease/1" in data and (is_granted.set(), may_answer.wait())
    if has_waited:
        first = kv.lock(key)
        relay.on_request = lambda data: re.search(rb"wait=\d{4}", data) and first.release()
    task = asyncio.create_task(use(AsyncClient(relay.urls, timeout=60)))
    await asyncio.to_thread(is_granted.wait)
    task.cancel()
    await asyncio.wait([task])
    may_answer.set()
    await asyncio.to_thread(wait_until_free)


def interrupt_blocking(by_close: bool) -> None:
    relay = Relay()
    client = Client(relay.urls, timeout=60)

    def interrupt(data: bytes) -> None:
        if b"kvd.lease/1" in data:
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGUSR1)
            is_interrupted.wait()

    is_interrupted = threading.Event()
    relay.on_answer = interrupt
    signal.signal(signal.SIGUSR1, lambda *_: (is_interrupted.set(), client.close() if by_close else sys.exit()))
    with contextlib.suppress(KvdError if by_close else SystemExit):
        client.lock(key, ttl=600)
    wait_until_free()


async def end_loop(cancels_first: bool) -> None:
    relay, is_granted = Relay(), threading.Event()
    relay.on_answer = lambda data: b"kvd.lease/1" in data and (is_granted.set(), time.sleep(0.05))
    task = asyncio.create_task(use(AsyncClient(relay.urls)))
    await asyncio.to_thread(is_granted.wait)
    if cancels_first:
        task.cancel()


def cancellation() -> None:
    asyncio.run(cancel_at_each_step())
    for variant in False, True:
        asyncio.run(cancel_before_late_answer(variant))
        # A program that ends gives up after this time, which is too short for a busy machine.
        with mock.patch("kvd.routing._HURRIED_SECONDS", 10), mock.patch("kvd.leases._HURRIED_SECONDS", 10):
            interrupt_blocking(variant)
            asyncio.run(end_loop(variant))
        wait_until_free()


def no_poll() -> None:
    """As on Windows. Each way sends more than a socket's buffer takes, and notices the end of an idle connection."""
    for has_poll in True, False:
        if not has_poll:
            del select.poll
        for scheme in "http", "https":
            relay, value = Relay(), os.urandom(12 << 20)
            client = Client([f"{scheme}://127.0.0.1:{relay.port}"], ca_file=ca, timeout=180)
            client.put(key, value)
            assert client.get(key).value == value and client.delete(key)
            relay.drop_connections()
            assert client.get(key) is None


def gevent() -> None:
    """As in `gunicorn -k gevent --preload`. The worker cannot read the authority's file."""
    with tempfile.TemporaryDirectory() as folder:
        early = Client([f"https://localhost:{port}"], ca_file=shutil.copy(ca, folder))
    distrusting = Client([f"https://localhost:{port}"], timeout=1)
    early.put(key, "v")

    def work() -> bool:
        from gevent import monkey
        monkey.patch_all()
        with contextlib.suppress(KvdError):
            distrusting.delete(key)
        with early.lock(key + "lock") as held:
            return not held.lost.wait(0.1) and early.delete(key)

    assert os.waitpid(in_child(work), 0)[1] == 0


if coroutine := globals()[scenario]():
    asyncio.run(coroutine)
