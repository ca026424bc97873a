"""The scenarios of ClientLanguageTests. Arguments: the scenario, a key prefix, and the URLs.

ClientStringTests passes only a dead URL, and has the connection string in the environment.
"""

import asyncio
import contextlib
import gc
import os
import signal
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from examples import examples_of
from kvd import AsyncClient, Client, KvdError

scenario, prefix, *urls = sys.argv[1:]
cluster = urls if urls[1:] else None
if cluster:
    # The tests choose the first URL: a dead one, or that of a primary.
    mock.patch("random.SystemRandom.shuffle").start()
kv = Client(cluster, timeout=60)


def failure(call):
    try:
        call()
    except KvdError as error:
        return error.code, error.outcome
    raise AssertionError("it has not failed")


def refusal(kind, call):
    """Returns all that an uncaught error would print, except the lines of the source."""
    try:
        call()
    except kind as error:
        return "".join(traceback.format_exception(kind, error, None))
    raise AssertionError("it was not refused")


def orders():
    start = threading.Barrier(161)

    def order():
        start.wait()
        return kv.add(prefix, -1, min=0)

    watch = kv.watch(prefix)
    next(watch)
    with ThreadPoolExecutor(161) as pool:
        sold_out = pool.submit(lambda: next(records for records in watch if records[prefix].text == "0"))
        results = [pool.submit(order) for _ in range(160)]
        print("ready")
        input()
        start.wait()
        print(*(result.result() for result in results if result.result() is not None))
        sold_out.result()


def data():
    key = prefix + "a b+/../ü?&%"
    assert kv.get(key) is None
    assert kv.compare_and_set(key, None, b"\xff\0") and not kv.compare_and_set(key, None, "b")
    first = kv.get(key)
    assert first.value == b"\xff\0" and list(kv.scan(prefix)) == [first]
    assert kv.compare_and_set(key, first.revision, "ü") and not kv.compare_and_set(key, first.revision, "c")
    assert kv.get(key).text == "ü"
    assert failure(lambda: kv.add(key)) == ("not_a_number", "not_applied")
    assert kv.delete(key) and not kv.delete(key)
    assert [kv.add(key, 2, max=4) for _ in range(3)] == [2, 4, None]

    kv.put(key, "", ttl=0.2)
    assert {} in kv.watch(key)

    # These fill more than one page.
    for number in range(6):
        kv.put(f"{prefix}large/{number}", bytes([number + 65]) * 1_000_000)
    watch = kv.watch(prefix + "large/")
    assert [record.value[0] for record in next(watch).values()] == list(range(65, 71))
    kv.delete(prefix + "large/5")
    assert len(next(watch)) == 5

    assert failure(lambda: Client([urls[0]], timeout=0.3).put(key, "v")) == ("unreachable", "not_applied")
    if cluster:
        assert failure(lambda: Client([urls[1] + "/wrong"]).get(key))[1] is None


@contextlib.contextmanager
def losing():
    """The block of a lock that was lost must end with an error."""
    try:
        yield
    except KvdError as error:
        assert error.code == "lease_gone", error
    else:
        raise AssertionError("the block has ended without an error")


def locks():
    key = prefix + "{job}"
    with kv.lock(key, ttl=3) as first:
        assert failure(lambda: kv.lock(key, wait=3.2))[0] == "condition_failed"
        assert not first.lost.is_set() and kv.batch([first.check, {"op": "add", "key": key + "runs"}])
    assert first.lost.is_set()
    with losing(), kv.lock(key, ttl=3, wait=0) as second:
        assert second.fence > first.fence
        assert kv.batch([second.check, {"op": "delete", "key": key}])
        assert not kv.batch([second.check, {"op": "add", "key": key + "runs"}])
        second.lost.wait()
    assert kv.get(key + "runs").text == "1"

    with kv.lock(key, wait=0) as held:
        child = os.fork()
        if child == 0:
            held.release()
            sys.exit()
        assert os.waitpid(child, 0)[1] == 0
        assert failure(lambda: kv.lock(key, wait=0))[0] == "condition_failed" and kv.batch([held.check])


def until(condition):
    while not condition():
        time.sleep(0.02)


def leases():
    name, keys = prefix + "{l}", [prefix + "{l}" + end for end in ("a", "b", "\udcff")]
    with kv.grant(name, ttl=3) as lease:
        kv.put(keys[0], "a", lease=lease.id)
        assert kv.compare_and_set(keys[1], None, "b", lease=lease.id)
        assert kv.batch([{"op": "put", "key": keys[2], "value": b"\xff", "lease": lease.id}])
        records = kv.get_many([*keys, name] * 300)
        assert [record and record.lease for record in records] == [lease.id, lease.id, lease.id, None] * 300
        assert records[2] == (keys[2], b"\xff", kv.get(keys[2]).revision) and kv.get_many([]) == []
        assert [record.lease for record in kv.scan(name)] == [lease.id] * 3
        assert kv.batch([records[0].check, records[2].check, {"op": "delete", "key": keys[1]}])
        assert not kv.batch([records[0].check, records[1].check])
        assert not lease.lost.wait(3.2) and kv.get(keys[0]).lease == lease.id
    assert lease.lost.is_set() and list(kv.scan(name)) == []
    assert failure(lambda: kv.put(keys[0], "a", lease=lease.id)) == ("lease_gone", "not_applied")

    with kv.register(name, "v" * 2000, ttl=2) as registration:
        first = kv.get(name)
        assert first.text == "v" * 2000 and registration.problem is None
        assert failure(lambda: kv.register(name, "other", ttl=2))[0] == "condition_failed"
        kv.put(name, "plain")
        until(lambda: registration.problem and registration.problem.code == "condition_failed")
        assert "without a lease" in refusal(KvdError, lambda: kv.register(name, "other"))
        kv.delete(name)
        until(lambda: registration.problem is None)
        assert kv.get(name).value == first.value
    assert kv.get(name) is None


def stopping():
    key = prefix + "lock"
    with kv.lock(key) as held, ThreadPoolExecutor(2) as pool:
        other = Client(cluster, timeout=60)
        watch = other.watch(prefix)
        next(watch)
        rest = pool.submit(list, watch)
        waiter = pool.submit(failure, lambda: other.lock(key))
        until(lambda: other.close() or waiter.done())
        assert rest.result() == [] and waiter.result()[0] == "cancelled"

        signal.signal(signal.SIGALRM, lambda *_: kv.close())
        for _ in kv.watch(prefix):
            signal.setitimer(signal.ITIMER_REAL, 0.1)
        assert not held.lost.is_set() and kv.batch([held.check]) and next(kv.watch(prefix))
    assert kv.get(key) is None

    offline = Client(urls[:1], timeout=600)
    signal.signal(signal.SIGALRM, lambda *_: offline.close())
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
    assert failure(lambda: offline.put(key, "v")) == ("cancelled", "not_applied")
    signal.setitimer(signal.ITIMER_REAL, 0)


async def tasks():
    def resources():
        return sorted(os.listdir("/proc/self/fd")), threading.active_count(), len(asyncio.all_tasks())

    async def follow(begun):
        async for _ in akv.watch(prefix + "w/"):
            begun.set()

    async def cancel(running):
        for task in running:
            task.cancel()
        await asyncio.wait(running)
        assert all(task.cancelled() for task in running)

    # Sockets must be closed, not collected.
    gc.disable()
    before = resources()
    async with AsyncClient(cluster, timeout=60) as akv:
        await akv.put(prefix + "k", "v")
        assert {record.text for record in await asyncio.gather(*(akv.get(prefix + "k") for _ in range(1000)))} == {"v"}
        assert len(resources()[0]) < 150
        events = [asyncio.Event() for _ in range(100)]
        watches = [asyncio.create_task(follow(begun)) for begun in events]
        await asyncio.gather(*(begun.wait() for begun in events))
        assert await akv.add(prefix + "n") == 1
        await cancel(watches)

        # These are cancelled at each step of a request.
        for steps in range(30):
            early = [asyncio.create_task(follow(asyncio.Event())), asyncio.create_task(follow(asyncio.Event()))]
            for _ in range(steps):
                await asyncio.sleep(0)
            await cancel(early)

        with losing():
            async with akv.lock(prefix + "{lost}", ttl=3) as lost:
                assert await akv.batch([lost.check, {"op": "delete", "key": prefix + "{lost}"}])
                await lost.lost.wait()

        async def lead(begun):
            async with akv.lock(prefix + "lock") as held, akv.register(prefix + "web", "v"):
                begun.set()
                await held.lost.wait()

        leads = asyncio.Event()
        leader = asyncio.create_task(lead(leads))
        await leads.wait()
        await cancel([asyncio.create_task(akv.lock(prefix + "lock"))])
        await cancel([leader])
        async for records in akv.watch(prefix):
            if sorted(records) == [prefix + "k", prefix + "n"]:
                break
        lease = await akv.grant(prefix + "k")
        assert await akv.compare_and_set(prefix + "k", records[prefix + "k"].revision, "w", lease=lease.id)
        assert [record.text async for record in akv.scan(prefix)] == ["w", "1"]
        await lease.release()
        assert lease.lost.is_set() and await akv.get_many([prefix + "k"]) == [None]

        watching = asyncio.Event()
        closed = asyncio.create_task(follow(watching))
        await watching.wait()
    await closed
    for _ in range(10):
        await asyncio.sleep(0)
    assert resources() == before, (resources(), before)
    assert {name for name in dir(Client) if name[0] != "_"} == {name for name in dir(AsyncClient) if name[0] != "_"}


def concurrency():
    asyncio.run(tasks())


def mistakes():
    # Nothing listens there, so only the client can refuse these.
    offline, lease = Client(urls[:1], timeout=60), "0123456789abcdef"
    for call in (lambda: offline.get(""), lambda: offline.get_many(["k", ""]), lambda: offline.put("k", "v", 0),
                 lambda: offline.put("k", "v", 5, lease=lease), lambda: offline.put("k", "v", lease="1"),
                 lambda: offline.compare_and_set("k", "1\r\nX: y", "v"), lambda: offline.add("k", 1.5),
                 lambda: offline.add("k", max=2**63), lambda: offline.lock("k", ttl=1),
                 lambda: offline.lock("k", wait=float("nan")), lambda: offline.register("k", "v", ttl=0),
                 lambda: offline.batch([{"op": "putt", "key": "k"}]),
                 lambda: offline.batch([{"op": "put", "key": "k"}]),
                 lambda: offline.batch([{"op": "delete", "key": "k", "if_version": None}]),
                 lambda: offline.batch([{"op": "delete", "kye": "k"}]), lambda: offline.batch({"op": "delete"})):
        assert failure(call) == ("invalid_request", "not_applied") and refusal(ValueError, call)
    for call in (lambda: offline.get(["k"]), lambda: offline.get_many("k"), lambda: offline.put("k", "v", "30s"),
                 lambda: offline.watch(None), lambda: offline.register("k", None)):
        assert refusal(TypeError, call)
    for name in "if_absent", "if_present":
        assert "no condition" in refusal(ValueError, lambda: offline.batch([{"op": "delete", "key": "k", name: False}]))
    assert "hash tag" in refusal(KvdError, lambda: kv.batch([{"op": "delete", "key": f"k{n}"} for n in range(20)]))

    for number in range(3):
        kv.put(f"{prefix}{number}", str(number))
    children = []
    for number in range(3):
        children.append(os.fork())
        if children[-1] == 0:
            os._exit(any(kv.get(f"{prefix}{number}").text != str(number) for _ in range(100)))
    assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]

    for value in None, 5, {"a": "b"}:
        try:
            kv.put(prefix + "0", value)
        except TypeError:
            continue
        raise AssertionError(value)
    assert failure(lambda: kv.lock(prefix + "0")) == ("condition_failed", "not_applied")
    for call in (lambda: next(kv.scan(None)), lambda: next(kv.watch(None)), lambda: kv.add(prefix + "0", None),
                 lambda: kv.get(None), lambda: kv.delete(None), lambda: kv.lock(prefix + "free", ttl=None)):
        assert "None" in refusal(TypeError, call)
    assert kv.get(prefix + "0").text == "0" and kv.get(prefix + "free") is None and next(kv.scan(""))

    for url, advice in (("http://shop:SECRET@127.0.0.1:1", "token"), ("kvd://shop:SECRET@127.0.0.1:1", "token"),
                        ("http://shop:SECRET/a@127.0.0.1:1", "such as")):
        message = refusal(ValueError, lambda: Client([urls[0], url]))
        assert advice in message and "SECRET" not in message
    assert "SECRET" not in refusal(ValueError, lambda: Client(urls, token="SECRET\nmore"))
    if cluster:
        distrusting = Client([urls[1].replace("http", "https")], timeout=3)
        assert "ca_file" in refusal(KvdError, lambda: distrusting.get("k"))
    else:
        host = os.environ["KVCTL_ENDPOINTS"].split(",")[1]
        for scheme in "http", "https":
            assert "usually 7402" in refusal(KvdError, lambda: Client([f"{scheme}://{host}"], timeout=2).get("k"))


def retired():
    """The test rotates the connection string, and ends the old one."""
    with losing(), kv.lock(prefix) as held:
        watch = kv.watch(prefix + "none")
        next(watch)
        print("ready")
        assert failure(lambda: next(watch))[0] == "unauthorized"
        input()
        held.lost.wait()
    assert "kvctl token" in refusal(KvdError, lambda: kv.get(prefix))


def stale():
    """The test stops two nodes, and starts them after the second line."""
    keys = [f"{prefix}{number}" for number in range(20)]
    for key in keys:
        kv.put(key, "v")
    assert not next(kv.watch(prefix, stale_ok=True)).stale and not kv.get(keys[0], stale_ok=True).stale
    print("ready")
    input()
    watch = kv.watch(prefix, stale_ok=True)
    first = next(watch)
    assert first.stale and len(first) == 20 and next(kv.watch(prefix + "none", stale_ok=True)).stale
    key = next(record.key for record in kv.get_many(keys, stale_ok=True) if record.stale)
    assert kv.get(key, stale_ok=True).stale and next(kv.scan(prefix, stale_ok=True)).stale
    assert failure(lambda: Client(timeout=3).get(key))[0] in ("no_quorum", "deadline_exceeded")
    print("stale")
    current = next(watch)
    assert current == first and not current.stale and not current[key].stale


def examples():
    patterns = examples_of("how-to/patterns.md", kv)
    with ThreadPoolExecutor(16) as pool:
        assert sum(pool.map(lambda user: patterns.register(str(user), "ada@example.com"), range(16))) == 1
        kv.add("{shop}/book/stock", 21)
        assert sum(pool.map(lambda order: patterns.order("book", order // 2, 2), range(32))) == 10
        assert sum(pool.map(lambda _: patterns.allow("ada", 5, 3600), range(16))) == 5

        done = []
        for job in "poison", "1":
            patterns.enqueue(job)
        worker = pool.submit(patterns.work, lambda job: done.append(int(job)))
        assert {} in kv.watch("{shop}/mail/")
        failed = [record.text for record in kv.scan("{shop}/mail-failed/")]
        assert done == [1] and failed[0] == "poison" and "ValueError" in failed[1]
        kv.close()
        worker.result()

    for _ in range(2):
        threading.Thread(target=patterns.lead, daemon=True).start()
    for runs in "1", "2":
        until(lambda: (record := kv.get("{shop}/billing/runs")) and record.text == runs)
        if runs == "1":
            leader = kv.get("{shop}/billing/leader")
            assert kv.batch([leader.check, {"op": "delete", "key": leader.key}])

    reference = examples_of("reference/clients.md", kv)
    for name in "ada", "bob":
        kv.put("{shop}/bank/" + name, "10")
    assert reference.move(3) and [record.text for record in kv.scan("{shop}/bank/")] == ["7", "13"]
    for number in range(21):
        kv.put_json(f"{{shop}}/orders/{number:02}", number)
    first, cursor = reference.orders()
    assert first == list(range(20)) and reference.orders(cursor) == ([20], None)
    reference.announce(lambda: done.append(kv.get("{shop}/web/a").text))
    assert done[-1] == "10.0.0.7:8080" and kv.get("{shop}/web/a") is None


def outage():
    impatient = Client(cluster, timeout=0.5)
    with losing(), kv.lock(prefix + "other"), impatient.lock(prefix, ttl=3) as held:
        # With TLS, only an open connection carries a request to a node that hangs. No renewal takes this one.
        writer = Client(cluster, timeout=2)
        writer.get(prefix)
        print("ready")
        input()
        assert failure(lambda: writer.put(prefix + "k", "v"))[1] == "unknown"
        held.lost.wait()
        start = time.monotonic()
        code, _ = failure(lambda: kv.lock(prefix, wait=0.5))
        assert code == "connection_lost" or (code == "unreachable" and not cluster)
    # The wait may take 1.5 s, and the releases 0.5 s and 2 s. The rest is for a busy machine.
    assert time.monotonic() - start < 6


globals()[scenario]()
