"""A server that lets a script play the node. The script's argument is a class of drivers.py."""

import base64
import http.server
import json
import queue
import sys
import threading
import time
import urllib.parse
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import drivers


class Request(http.server.BaseHTTPRequestHandler):
    def serve(self) -> None:
        self.body = self.rfile.read(int(self.headers["Content-Length"]))
        self.query = dict(urllib.parse.parse_qsl(self.path.partition("?")[2]))
        self._answered = threading.Event()
        requests.put(self)
        self._answered.wait()

    do_GET = do_POST = do_PUT = do_DELETE = serve

    def answer(self, lines: list[Any], status: int = 200, pause: float = 0, **headers: str) -> None:
        self.send("".join(json.dumps(line) + "\n" for line in lines).encode(), status, pause, **headers)

    def send(self, body: bytes, status: int = 200, pause: float = 0, **headers: str) -> None:
        self.send_response_only(status)
        for name, value in {"content_type": "application/x-ndjson", "content_length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        for part in body.splitlines(keepends=True):
            time.sleep(pause)
            self.wfile.write(part)
        self._answered.set()

    def refuse(self, status: int, code: str, message: str = "") -> None:
        self.answer([{"schema": "kvd.error/1", "error": code, "message": message, "outcome": None}], status)


def call(*words: Any) -> "Future[Any]":
    return calls.submit(driver.call, f"http://127.0.0.1:{server.server_port}", 180, *words)


def expect(route: str) -> Request:
    request = requests.get(timeout=60)
    assert request.requestline.startswith(route + "?"), request.requestline
    return request


def bare(version: int) -> str:
    return f"{version:032x}"


def tag(version: int) -> str:
    return f'"{bare(version)}"'


def deleted(key: bytes) -> dict[str, Any]:
    return {"schema": "kvd.deleted/1", "ok": True, "key": {"base64": base64.b64encode(key).decode()}}


def line(key: bytes, value: str) -> dict[str, Any]:
    return {**deleted(key), "schema": "kvd.scan/1", "value": {"utf8": value}, "revision": value, "achieved": "quorum"}


requests: "queue.Queue[Request]" = queue.Queue()
calls = ThreadPoolExecutor(1)
driver = getattr(drivers, sys.argv[1])()
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Request)
threading.Thread(target=server.serve_forever, daemon=True).start()
