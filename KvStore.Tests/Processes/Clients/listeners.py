"""Gives the listeners the interface of drivers.py, without a client: plain HTTP, kvctl, and etcd's JSON gateway."""

import base64
import http.client
import json
import os
import subprocess
import time
from collections.abc import Iterator
from typing import Any, Optional
from urllib.parse import quote

from kvd import KvdError


class Listener:
    def __init__(self) -> None:
        self._open: dict[str, Any] = {}

    def call(self, address: str, timeout: float, method: str, key: Any, *rest: Any) -> Any:
        if method == "watch":
            copy = next(self._open.setdefault(key, getattr(self, method)(address, key)))
            return [text for _, text in sorted(copy.items())]
        if method == "release":
            return self._open.pop(key)()
        return getattr(self, method)(address, key, *rest)


def send(url: str, method: str, target: str, body: str = "", **headers: str) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=60)
    connection.request(method, target, body, {"Connection": "close", **headers})
    response = connection.getresponse()
    assert response.status in (200, 404, 412), response.read()
    return response


def text_of(line: Any) -> Optional[str]:
    return line["value"] and line["value"]["utf8"]


class Http(Listener):
    def put(self, url: str, key: str, value: str) -> str:
        return str(json.load(send(url, "PUT", f"/v1/keys/{quote(key)}", value))["revision"])

    def compare_and_set(self, url: str, key: str, revision: str, value: str) -> bool:
        return send(url, "PUT", f"/v1/keys/{quote(key)}", value, **{"If-Match": f'"{revision}"'}).status == 200

    def batch(self, url: str, operations: Any) -> bool:
        return send(url, "POST", "/v1/batch", json.dumps(operations)).status == 200

    def get(self, url: str, key: str) -> Optional[str]:
        response = send(url, "GET", f"/v1/keys/{quote(key)}?read=quorum")
        return response.read().decode() if response.status == 200 else None

    def get_many(self, url: str, keys: list[str]) -> list[Optional[str]]:
        body = json.dumps([{"key": key} for key in keys])
        return [text_of(json.loads(line)) for line in send(url, "POST", "/v1/get?read=quorum", body)]

    def page(self, url: str, prefix: str, query: str) -> tuple[list[str], Optional[str]]:
        response = send(url, "GET", f"/v1/keys?prefix={quote(prefix)}&{query}")
        lines = [json.loads(line) for line in response.read().splitlines()]
        return [line["value"]["utf8"] for line in lines if "value" in line], response.getheader("Kvd-Cursor")

    def scan(self, url: str, prefix: str) -> list[str]:
        texts, cursor = self.page(url, prefix, "read=quorum")
        while cursor:
            more, cursor = self.page(url, prefix, f"read=quorum&cursor={cursor}")
            texts += more
        return texts

    def watch(self, url: str, prefix: str) -> Iterator[dict[str, str]]:
        """Follows the steps of the manual."""
        partitions: dict[int, dict[str, Any]] = {}
        position, shown = "", None
        while True:
            news = json.load(send(url, "POST", f"/v1/changes?prefix={quote(prefix)}", position))
            position, through = news["position"], news["expired_through"] or ""
            for part in news["by_partition"]:
                if part["reset"]:
                    partitions[part["partition"]] = {}
                partitions[part["partition"]].update({change["key"]["utf8"]: change for change in part["changes"]})
            copy = {key: change["value"]["utf8"] for records in partitions.values() for key, change in records.items()
                    if change["value"] and (change["expires_at"] or "never") > through}
            if news["complete"] and copy != shown:
                yield (shown := copy)
            time.sleep(0 if news["more"] else 0.1)

    def lock(self, url: str, key: str, ttl: int) -> bool:
        response = send(url, "POST", f"/v1/locks/{quote(key)}?ttl={ttl}s")
        if response.status != 200:
            raise KvdError("condition_failed", "the lock is held")
        lease = json.load(response)["lease"]
        self._open[key] = lambda: send(url, "DELETE", f"/v1/locks/{quote(key)}?lease={lease}")
        return True

    def register(self, url: str, key: str, ttl: int) -> None:
        lease = json.load(send(url, "POST", f"/v1/leases/{quote(key)}?ttl={ttl}s"))["lease"]
        send(url, "PUT", f"/v1/keys/{quote(key)}?lease={lease}", "v")
        self._open[key] = lambda: send(url, "DELETE", f"/v1/leases/{quote(key)}?lease={lease}")


class Kvctl(Listener):
    def put(self, endpoint: str, key: str, value: str) -> str:
        return str(self._run(endpoint, "put", key, value)[0]["revision"])

    def compare_and_set(self, endpoint: str, key: str, revision: str, value: str) -> bool:
        return bool(self._run(endpoint, "put", key, value, "--if-version", revision)[0]["ok"])

    def batch(self, endpoint: str, operations: Any) -> bool:
        return all(line["ok"] for line in self._run(endpoint, "batch", "-", given=json.dumps(operations)))

    def get(self, endpoint: str, key: str) -> Optional[str]:
        return self.get_many(endpoint, [key])[0]

    def get_many(self, endpoint: str, keys: list[str]) -> list[Optional[str]]:
        return [text_of(line) for line in self._run(endpoint, "get", *keys, "--quorum")]

    def scan(self, endpoint: str, prefix: str) -> list[Optional[str]]:
        return [text_of(line) for line in self._run(endpoint, "scan", prefix, "--quorum")]

    def watch(self, endpoint: str, prefix: str) -> Iterator[dict[str, Optional[str]]]:
        process = self._start(endpoint, "watch", prefix, "--settle", "0s", "--", "sh", "-c", "cat; echo")
        try:
            while True:
                lines = map(json.loads, iter(process.stdout.readline, b"\n"))
                yield {line["key"]["utf8"]: text_of(line) for line in lines}
        finally:
            process.kill()

    def lock(self, endpoint: str, key: str, ttl: int) -> bool:
        return self._hold(endpoint, "lock", key, "--wait", "0s", "--ttl", f"{ttl}s")

    def register(self, endpoint: str, key: str, ttl: int) -> bool:
        return self._hold(endpoint, "register", key, "v", "--ttl", f"{ttl}s")

    def _hold(self, endpoint: str, command: str, key: str, *options: str) -> bool:
        process = self._start(endpoint, command, key, *options, "--", "sh", "-c", "echo held; read line")
        if not process.stdout.readline():
            raise KvdError("condition_failed", f"kvctl has exited with {process.wait()}")
        self._open[key] = lambda: process.communicate(b"\n")
        return True

    def _run(self, endpoint: str, *words: str, given: str = "") -> list[Any]:
        output, _ = self._start(endpoint, *words, "--json").communicate(given.encode())
        return [json.loads(line) for line in output.splitlines()]

    def _start(self, endpoint: str, *words: str) -> Any:
        command = [os.environ["KVCTL"], *words]
        variables = {**os.environ, "KVCTL_ENDPOINTS": endpoint}
        return subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def encoded(text: str) -> str:
    return base64.b64encode(text.removeprefix("{etcd}").encode()).decode()


def decoded(field: str) -> str:
    return base64.b64decode(field).decode()


def range_of(prefix: str) -> dict[str, str]:
    return {"key": encoded(prefix), "range_end": encoded(prefix[:-1] + chr(ord(prefix[-1]) + 1))}


class Etcd(Listener):
    """It takes keys as kvd stores them."""

    def put(self, url: str, key: str, value: str) -> str:
        return str(self._post(url, "kv/put", key=encoded(key), value=encoded(value))["header"]["revision"])

    def compare_and_set(self, url: str, key: str, revision: str, value: str) -> bool:
        unchanged = {"key": encoded(key), "target": "MOD", "mod_revision": revision}
        return self.batch(url, [{"key": key, "value": value}], unchanged)

    def batch(self, url: str, operations: Any, *conditions: Any) -> bool:
        absent = [{"key": encoded(put["key"]), "target": "CREATE"} for put in operations if put.get("if_absent")]
        puts = [{"request_put": {"key": encoded(put["key"]), "value": encoded(put["value"])}} for put in operations]
        return "succeeded" in self._post(url, "kv/txn", compare=[*absent, *conditions], success=puts)

    def get(self, url: str, key: str) -> Optional[str]:
        records = self._post(url, "kv/range", key=encoded(key)).get("kvs")
        return decoded(records[0]["value"]) if records else None

    def scan(self, url: str, prefix: str) -> list[str]:
        return [decoded(record["value"]) for record in self._post(url, "kv/range", **range_of(prefix)).get("kvs", [])]

    def watch(self, url: str, prefix: str) -> Iterator[dict[str, str]]:
        first = self._post(url, "kv/range", **range_of(prefix))
        copy = {decoded(record["key"]): decoded(record["value"]) for record in first.get("kvs", [])}
        request = {**range_of(prefix), "start_revision": int(first["header"]["revision"]) + 1}
        yield copy
        for line in send(url, "POST", "/v3/watch", json.dumps({"create_request": request})):
            events = json.loads(line)["result"].get("events", [])
            for event in events:
                if event.get("type") == "DELETE":
                    del copy[decoded(event["kv"]["key"])]
                else:
                    copy[decoded(event["kv"]["key"])] = decoded(event["kv"]["value"])
            if events:
                yield copy

    def register(self, url: str, key: str, ttl: int) -> None:
        lease = self._post(url, "lease/grant", TTL=ttl)["ID"]
        self._post(url, "kv/put", key=encoded(key), value=encoded("v"), lease=lease)
        self._open[key] = lambda: self._post(url, "lease/revoke", ID=lease)

    def _post(self, url: str, route: str, **fields: Any) -> Any:
        return json.load(send(url, "POST", f"/v3/{route}", json.dumps(fields)))
