"""A service that stays registered, and prints each value of its setting after a write of its own."""

import os

import kvd

client = kvd.Client(os.environ["API_URLS"].split(","), os.environ["KVCTL_ENDPOINTS"], os.environ["CA_FILE"], timeout=60)
with client.register("web/python", "up"):
    for records in client.watch("{app}/env/"):
        try:
            print(client.add("python/changes"), records["{app}/env/V"].text)
        except kvd.KvdError as error:
            print("the write has failed:", error)
