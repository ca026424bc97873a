"""Watches a prefix and contends for a lock. ScriptClient.cs reads what it prints."""

import asyncio
import random
import sys
import threading
import time

import kvd

urls, prefix, key, runtime = sys.argv[1].split(","), *sys.argv[2:]
printing = threading.Lock()


def report(*words):
    with printing:
        print(*words, "end", flush=True)


def report_copy(records):
    report("copy", *(f"{record.key}={record.revision}={record.text}" for record in records.values()))


def pauses_of(held):
    """Reports the time in which the lock was certainly not lost."""
    times = []
    for _ in range(random.choice([2, 5, 10, 10, 200])):
        now = time.monotonic_ns()
        if held.lost.is_set():
            break
        times.append(now)
        yield 0.02
    if times:
        report("held", held.fence, times[0], times[-1])


def watch(client):
    for records in client.watch(prefix):
        report_copy(records)
        time.sleep(random.uniform(0, 0.3))


async def watch_async(client):
    async for records in client.watch(prefix):
        report_copy(records)
        await asyncio.sleep(random.uniform(0, 0.3))


def contend(client):
    while True:
        try:
            with client.lock(key, ttl=6) as held:
                for seconds in pauses_of(held):
                    time.sleep(seconds)
        except kvd.KvdError:
            time.sleep(0.1)


async def contend_async(client):
    while True:
        try:
            async with client.lock(key, ttl=6) as held:
                for seconds in pauses_of(held):
                    await asyncio.sleep(seconds)
        except kvd.KvdError:
            await asyncio.sleep(0.1)


async def main():
    client = kvd.AsyncClient(urls)
    await asyncio.gather(watch_async(client), contend_async(client))


if runtime == "asyncio":
    asyncio.run(main())
else:
    shared = kvd.Client(urls)
    threading.Thread(target=contend, args=[shared], daemon=True).start()
    watch(shared)
