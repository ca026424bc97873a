"""A worker of WorkQueueTests. Arguments: the name of the run, and the URLs."""

import contextlib
import os
import socket
import sys
import time

from examples import examples_of
from kvd import Client, KvdError

run, *urls = sys.argv[1:]
patterns = examples_of("how-to/patterns.md", Client(urls))


def handle(job):
    with socket.socket(socket.AF_UNIX) as held:
        try:
            held.bind(f"\0{run}-{job}-".ljust(108, "x"))
        except OSError:
            print("overlap", job, flush=True)
            os._exit(1)
        time.sleep(0.03)
    print("done", job, flush=True)


while True:
    with contextlib.suppress(KvdError):
        patterns.work(handle)
