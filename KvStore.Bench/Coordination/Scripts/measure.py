"""Times the shipped Python client for ShippedClientScenario, which explains the arguments and the output."""
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median

import kvd

connection, prefix = sys.argv[1:3]
samples, contenders, seconds = int(sys.argv[3]), int(sys.argv[4]), float(sys.argv[5])
clients = [kvd.Client(connection) for _ in range(contenders)]
now = time.perf_counter


def time_put_and_lock(key):
    start = now()
    clients[0].put(key, "v")
    written = now()
    with clients[0].lock(key + "/lock"):
        return written - start, now() - written


def time_change(copies, value):
    arrival = threads.submit(lambda: next(now() for copy in copies if copy[watched].text == value))
    time.sleep(0.05)
    start = now()
    clients[0].put(watched, value)
    return arrival.result() - start


def contend(client):
    while now() < end:
        with client.lock(prefix + "lock"):
            if now() < end:
                holders.append(client)
                time.sleep(0.001)


threads = ThreadPoolExecutor(contenders)
watched = prefix + "watched"
for each in clients:
    each.put(watched, "")
puts, locks = zip(*(time_put_and_lock(f"{prefix}{number}") for number in range(samples)))
watch = clients[1].watch(watched)
delays = [time_change(watch, str(number)) for number in range(samples // 5)]
holders, end = [], now() + seconds
list(threads.map(contend, clients))
handoffs = sum(first is not second for first, second in zip(holders, holders[1:]))
print(*(1e3 * median(times) for times in (puts, locks, delays)), handoffs)
