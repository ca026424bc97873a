"""The scenarios of ClientLanguageTests. Arguments: the scenario, a key prefix, and the URLs."""

import os
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from kvd import Client, KvdError

scenario, prefix, *urls = sys.argv[1:]
kv = Client(urls, timeout=60)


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
    assert failure(lambda: Client([urls[1] + "/wrong"]).get(key))[1] is None


def locks():
    key = prefix + "{job}"
    with kv.lock(key, ttl=3) as first:
        assert failure(lambda: kv.lock(key, wait=3.2))[0] == "condition_failed"
        assert not first.lost.is_set() and kv.batch([first.check, {"op": "add", "key": key + "runs"}])
    assert first.lost.is_set()
    with kv.lock(key, ttl=3, wait=0) as second:
        assert second.fence > first.fence
        kv.delete(key)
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


def mistakes():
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
        message = refusal(ValueError, lambda: Client([urls[1], url]))
        assert advice in message and "SECRET" not in message
    assert "SECRET" not in refusal(ValueError, lambda: Client(urls, token="SECRET\nmore"))
    distrusting = Client([urls[1].replace("http", "https")], timeout=3)
    assert "ca_file" in refusal(KvdError, lambda: distrusting.get("k"))


def outage():
    impatient = Client(urls, timeout=0.5)
    with kv.lock(prefix + "other"), impatient.lock(prefix, ttl=3) as held:
        print("ready")
        input()
        assert failure(lambda: impatient.put(prefix + "k", "v"))[1] == "unknown"
        start = time.monotonic()
        assert failure(lambda: kv.lock(prefix, wait=0.5))[0] == "connection_lost"
        held.lost.wait()
    # One attempt with the timeout of `kv`, to acquire or to release, would take 25 s.
    assert time.monotonic() - start < 20


globals()[scenario]()
