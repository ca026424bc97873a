"""Times one kind of call for CallsPart, which explains the arguments and the output."""
import random
import sys
import time

import redis

import kvd

url, verb, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
keys = [f"s/{number // 10:03}/{number % 10}" for number in range(10_000)]

if url.startswith("redis:"):
    valkey = redis.Redis.from_url(url)

    def scan():
        cursor, values = None, []
        while cursor != 0:
            cursor, found = valkey.scan(cursor or 0, "s/*", 1000)
            values += valkey.mget(found) if found else []
        return values

    calls = {"get": lambda some: [valkey.get(some[0])], "many": valkey.mget, "scan": lambda _: scan()}
else:
    client = kvd.Client([url])
    calls = {
        "get": lambda some: [client.get(some[0]).value],
        "many": lambda some: [record.value for record in client.get_many(some)],
        "scan": lambda _: [record.value for record in client.scan("s/")],
    }

size = {"get": 1, "many": 100, "scan": len(keys)}[verb]
for _ in range(2):
    draws = [random.sample(keys, size) for _ in range(count)]
    start = time.process_time()
    if sum(sum(map(len, calls[verb](some))) for some in draws) != 256 * size * count:
        sys.exit("a value is missing")
print(1e6 * (time.process_time() - start) / count)
