"""usage: churn.py SOCKET BACKUPS KIND=PERIOD...

Repeats each kind of work, with a period in seconds, until it is killed. Nearly every round uses new names, so that
a node grows if it keeps anything for each name. Each second, it prints {KIND: [rounds that succeeded, that failed]}.
"""

import base64
import contextlib
import functools
import http.client
import itertools
import json
import os
import socket
import ssl
import subprocess
import sys
import threading
import time

import kvd

SOCKET, BACKUPS, *SCHEDULE = sys.argv[1:]
API = os.environ["API_URLS"].split(",")
ETCD = os.environ["ETCDCTL_ENDPOINTS"].split(",")
USER, SECRET = os.environ["ETCDCTL_USER"].split(":")
BEARER = {"Authorization": f"Bearer {SECRET}"}
TLS = ssl.create_default_context(cafile=os.environ["CA_FILE"])
TIMEOUT = 30
client = kvd.Client(API, os.environ["KVCTL_ENDPOINTS"], os.environ["CA_FILE"], timeout=TIMEOUT)
counts = {}
counting = threading.Lock()


def connect(urls, n):
    host = urls[n % len(urls)].removeprefix("https://")
    return contextlib.closing(http.client.HTTPSConnection(host, timeout=TIMEOUT, context=TLS))


def post(urls, n, path, headers, **fields):
    with connect(urls, n) as connection:
        connection.request("POST", path, json.dumps(fields) if fields else None, headers)
        response = connection.getresponse()
        body = response.read()
        assert response.status < 300, (path, response.status, body)
        return json.loads(body)


def kvctl(*words, endpoints=SOCKET):
    command = ["kvctl", "--timeout", f"{TIMEOUT}s", *words]
    variables = {**os.environ, "KVCTL_ENDPOINTS": endpoints}
    result = subprocess.run(command, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert result.returncode == 0, (words, result.returncode, result.stderr)
    return result.stdout.strip()


@functools.lru_cache(maxsize=2)
def etcd_session(number):
    return {"Authorization": post(ETCD, number, "/v3/auth/authenticate", {}, name=USER, password=SECRET)["token"]}


def keys(n):
    """A key that expires, a queue, a counter with a history, and a scan."""
    client.put(f"ttl/{n}/{os.urandom(4).hex()}", os.urandom(100).hex(), ttl=30)
    client.put(f"queue/{n}/job", "x")
    client.delete(f"queue/{n - 20}/job")
    client.add("config/counter")
    assert [record.text for record in client.scan(f"queue/{n}/")] == ["x"]


def abandoned(n):
    """A lease that is never renewed, and a long poll whose client leaves."""
    lease = post(API, n, f"/v1/leases/%7Bl{n}%7D?ttl=5s", BEARER)["lease"]
    client.put(f"{{l{n}}}/key", "x", lease=lease)
    with connect(API, n) as connection:
        connection.request("GET", f"/v1/keys/wait/{n}?wait=1m", headers=BEARER | {"If-None-Match": '"absent"'})
        connection.sock.settimeout(0.3)
        with contextlib.suppress(socket.timeout):
            raise AssertionError(f"the poll has ended with {connection.getresponse().status}")


def locks(n):
    """A lock, and a watch that ends after its first listing."""
    with client.lock(f"{{k{n}}}/lock", wait=TIMEOUT):
        assert not next(client.watch(f"unique/{n}/"))


def gateway(n):
    """A key under a lease that expires, through etcd's JSON gateway."""
    session = etcd_session(n // 100)
    lease = post(ETCD, n, "/v3/lease/grant", session, TTL=5)["ID"]
    key = base64.b64encode(f"/e/{n}".encode()).decode()
    post(ETCD, n, "/v3/kv/put", session, key=key, value=key, lease=lease)


def killed(n):
    """A client that gets SIGKILL while it has a watch or a lease."""
    commands = (f"kvctl watch w/{n}/", f"kvctl register r/{n} x -- sleep 60",
                f"etcdctl watch --prefix /w/{n}", f"etcdctl lock /lock{n}")
    with contextlib.suppress(subprocess.TimeoutExpired):
        command = commands[n % len(commands)].split()
        raise AssertionError(subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=1.5))


def operator(n):
    """A backup, manual changes, the restart of a service, and the whole life of a token."""
    token = kvctl("token", "create", f"t{n}", "--all-keys")
    try:
        kvctl("snapshot", "save", "--incremental", BACKUPS)
        kvctl("put", f"manual/{n}", "x")
        kvctl("put", "{app}/env/N", str(n))
        kvctl("get", f"manual/{n}", "--quorum", endpoints=token)
    finally:
        kvctl("token", "revoke", f"t{n}")


def repeat(work, period, rounds):
    """The schedule is fixed, so the work catches up after a stall."""
    start = time.monotonic()
    for n in rounds:
        time.sleep(max(0, start + n * period - time.monotonic()))
        has_failed = False
        try:
            work(n)
        except Exception as error:
            has_failed = True
            print(time.strftime("%T"), work.__name__, n, repr(error), file=sys.stderr)
        with counting:
            counts[work.__name__][has_failed] += 1


def main():
    periods = dict(argument.split("=") for argument in SCHEDULE)
    for work, threads in (keys, 4), (abandoned, 2), (locks, 2), (gateway, 2), (killed, 2), (operator, 1):
        counts[work.__name__] = [0, 0]
        for first in range(threads):
            arguments = work, float(periods[work.__name__]), itertools.count(first, threads)
            threading.Thread(target=repeat, args=arguments, daemon=True).start()
    while True:
        print(json.dumps(counts))
        time.sleep(1)


main()
