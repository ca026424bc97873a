"""Uses the deltas of watches and the lock queues of 0.7.0. Arguments: the scenario, a key prefix, and the URLs."""

import asyncio
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from kvd import AsyncClient, Client, KvdError

scenario, prefix, _, *urls = sys.argv[1:]
kv = Client(urls, timeout=60)

# A node sends deltas only from states that it has seen during a wait. So each change gives the watch time to wait.
PAUSE = 0.1

# Each step is one batch, in which None deletes.
STEPS = [{"m": "1"}, {"m": "2"}, {"a": "first", "z": "last"}, {"k05": None, "k06": "changed", "b": ""},
         {"a": None, "z": None}, {"k05": "again"}]


def batch_of(folder, step):
    return [{"op": "delete", "key": folder + name} if value is None else
            {"op": "put", "key": folder + name, "value": value} for name, value in step.items()]


def states(folder):
    """Yields each batch, and what a watch must yield after it."""
    expected = {}
    for step in [{f"k{number:02}": "unchanged" for number in range(20)}, *STEPS]:
        expected.update(step)
        yield batch_of(folder, step), sorted((folder + k, v) for k, v in expected.items() if v is not None)


def check(records, expected):
    assert [(key, record.text) for key, record in records.items()] == expected, records
    # The copy belongs to the program, so the next delta must not build on it.
    records.clear()


async def deltas_in_asyncio(folder):
    async with AsyncClient(urls, timeout=60) as akv:
        watch = akv.watch(folder)
        check(await watch.__anext__(), [])
        for batch, expected in states(folder):
            update = asyncio.ensure_future(watch.__anext__())
            await asyncio.sleep(PAUSE)
            assert await akv.batch(batch)
            check(await update, expected)
        await watch.aclose()


def deltas():
    folder = prefix + "{threads}/"
    watch = kv.watch(folder)
    check(next(watch), [])
    with ThreadPoolExecutor(1) as pool:
        for batch, expected in states(folder):
            write = pool.submit(lambda: time.sleep(PAUSE) or kv.batch(batch))
            check(next(watch), expected)
            assert write.result()
    asyncio.run(deltas_in_asyncio(prefix + "{asyncio}/"))


def queue():
    """Each waiter gets the lock once, and alone. The order of arrival is not a promise."""
    key, fences = prefix + "{job}", []

    def take_turn():
        with kv.lock(key, wait=60) as held:
            fences.append(held.fence)
            assert kv.batch([held.check, {"op": "add", "key": key + "runs"}])
            time.sleep(0.02)
            assert fences[-1] == held.fence

    with ThreadPoolExecutor(4) as pool:
        with kv.lock(key):
            waiters = [pool.submit(take_turn) for _ in range(4)]
            # A waiter that gives up must not hold up the others.
            try:
                kv.lock(key, wait=0.3)
                raise AssertionError("the lock has two holders")
            except KvdError as error:
                assert error.code == "condition_failed"
            assert not fences
        for waiter in waiters:
            waiter.result()
    assert fences == sorted(set(fences)) and kv.get(key + "runs").text == "4" and kv.get(key) is None


globals()[scenario]()
