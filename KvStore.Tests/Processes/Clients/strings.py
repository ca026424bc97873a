"""Tests connection strings against mock servers. Argument: a class of drivers.py."""

import base64
import contextlib
import hashlib
import http.client
import json
import os
import pathlib
import random
import re
import socket
import socketserver
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import uuid
from typing import Any

import drivers
import kvd

SECRET = "5ec2e7" * 5 + "00"


def openssl(*words: str) -> bytes:
    return subprocess.run(["openssl", *words], check=True, capture_output=True).stdout


class Key:
    def __init__(self, *options: str) -> None:
        self.files = f"{uuid.uuid4()}.pem", f"{uuid.uuid4()}.key"
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=kvd",
                "-out", self.files[0], "-keyout", self.files[1], *options)
        self.public = openssl("pkey", "-in", self.files[1], "-pubout", "-outform", "DER")
        self.certificate = openssl("x509", "-in", self.files[0], "-outform", "DER")
        self.pin = hashlib.sha256(self.public).digest()


class Server(socketserver.ThreadingTCPServer):
    """Answers each connection's first request. By default it grants leases, and has no records."""

    def __init__(self, key: Key, has_alpn: bool = True) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.host = f"127.0.0.1:{self.server_address[1]}"
        self.failure = 404, "not_found", ""
        self.handshake_seconds = 0.0
        self.names: list[Any] = []
        self.received = b""
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(*key.files)
        self._tls.set_alpn_protocols(["kvd-http/1"] if has_alpn else [])
        self._tls.sni_callback = lambda _, name, __: self.names.append(name)
        # Sending a ticket to a client that has left would fail, and hide what it has sent.
        self._tls.num_tickets = 0
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def stop(self) -> None:
        """Returns when all connections have ended."""
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, _: object) -> None:
        time.sleep(self.handshake_seconds)
        with contextlib.suppress(OSError), self._tls.wrap_socket(request, True) as tls, tls.makefile("rb") as reader:
            first = reader.read(1)
            self.received += first
            line = reader.readline()
            headers = http.client.parse_headers(reader)
            self.received += line + headers.as_bytes() if line else b""
            reader.read(int(headers["Content-Length"] or 0))
            status, code, advice = self.failure
            document = {"schema": "kvd.error/1", "error": code, "message": "", "advice": advice, "outcome": None}
            if status == 429:
                document["outcome"] = "not_applied"
            if b"/leases/" in line:
                status = 200
                document = {"schema": "kvd.lease/1" if b"POST" in line else "kvd.write/1", "lease": "1" * 16}
            body = json.dumps(document)
            head = f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
            tls.sendall((head + body).encode())


def string_of(*servers: Server) -> str:
    """Each has another name, so the driver makes a new client."""
    pin = base64.urlsafe_b64encode(right.pin).decode().rstrip("=")
    return f"kvd://{uuid.uuid4().hex}:{SECRET}@{','.join(server.host for server in servers)}/{pin}"


def failure_of(*call: Any) -> str:
    """Returns all that an uncaught error would print."""
    try:
        text = driver.call(*call)
    except (ValueError, kvd.KvdError) as error:
        text = traceback.format_exc() + repr(error) + repr(vars(error))
    assert text and SECRET[:12] not in text, text
    return str(text)


def check_login() -> None:
    server = Server(right)
    assert driver.call(string_of(server), 30, "get", "k") is None
    assert server.received.startswith(bytes.fromhex(SECRET) + b"GET /v1/keys/")
    assert b"Authorization" not in server.received and server.names == [f"{right.pin[:8].hex()}.kvd"]
    server.failure = 400, "invalid_request", "use a tag"
    text = failure_of(string_of(server), 30, "get", "k")
    assert "use a tag" in text


def check_wrong_servers() -> None:
    # The right key is in the serial number, which precedes the real key, in an extension, and in the chain.
    decoy = Key("-set_serial", f"0x{right.public.hex()}", "-addext", f"1.2.3.4=DER:{right.public.hex()}")
    assert decoy.certificate.count(right.public) == 2
    with open(decoy.files[0], "a") as chain:
        chain.write(ssl.DER_cert_to_PEM_cert(right.certificate))
    for server, code, remedy in ((Server(Key()), "unauthorized", "kvctl token rotate"),
                                 (Server(decoy), "unauthorized", "kvctl token rotate"),
                                 (Server(right, has_alpn=False), "unsupported_version", "upgrade it")):
        text = failure_of(string_of(server), 30, "put", "k", "v")
        assert code in text and remedy in text and "'outcome': 'not_applied'" in text, text
        assert remedy in failure_of(string_of(server, dead), 1.5, "get", "k")
        earlier = len(server.names)
        while len(server.names) == earlier:
            assert driver.call(string_of(server, good), 30, "get", "k") is None
        server.stop()
        assert server.received == b""


def check_malformed() -> None:
    whole = string_of(good)
    for text, remedy in ((whole[:-1], "the key of"), (whole + "A", "the key of"), (whole[:-44], "the key of"),
                         (whole.replace("00@", "@"), "the secret of"), (whole.replace(SECRET, ""), "no token"),
                         ("kvd://" + whole.split("@")[1], "no token"), (whole.split("@")[0], "no token"),
                         (whole[6:], "kvctl token create"), (good.host, "kvctl token create"),
                         (f"{whole}\n{string_of(good)}", "keep one"),
                         *((whole.replace(good.host, host), "HOST:PORT")
                           for host in ("", "a,", "a:0", "a:65536", "::1", "[a]", f"a:{SECRET}@b", "/run/kvd.sock"))):
        assert remedy in failure_of(text, 30, "get", "k"), text


def check_environment() -> None:
    def call(file: bytes, **variables: str) -> tuple[Any, ...]:
        pathlib.Path("kvd").write_bytes(file)
        unset = dict.fromkeys(["KVCTL_ENDPOINTS", "KVCTL_TOKEN_FILE", "CREDENTIALS_DIRECTORY"])
        driver.set_environment({**unset, **variables})
        return None, 30, "get", "k"

    whole = string_of(dead, good)
    texts = [f"{whole}\r\n", f"# {string_of(dead)}\nexport KVCTL_ENDPOINTS='{whole}';", json.dumps({"a": whole}),
             whole.replace(",", ", "), f"\u201c{whole}\u201d", whole.replace(SECRET, SECRET.upper())]
    for text in texts:
        for encoding in "utf-8", "utf-8-sig", "utf-16":
            assert driver.call(*call(text.encode(encoding), KVCTL_TOKEN_FILE="kvd")) is None, (text, encoding)
    for file in f"\ufeff{whole}".encode("utf-16-be"), f"# für den Shop\n{whole}".encode("latin-1"):
        assert driver.call(*call(file, KVCTL_TOKEN_FILE="kvd")) is None, file
    for file in whole.encode("utf-16-le"), f"{whole}\n".encode("utf-16")[:-1], whole.encode("utf-32"):
        assert "save it as UTF-8" in failure_of(*call(file, KVCTL_TOKEN_FILE="kvd")), file
    assert driver.call(*call(whole.encode(), CREDENTIALS_DIRECTORY=".")) is None
    assert driver.call(*call(b"", KVCTL_ENDPOINTS=whole, KVCTL_TOKEN_FILE="kvd", CREDENTIALS_DIRECTORY=".")) is None
    assert driver.call(*call(string_of(dead).encode(), KVCTL_ENDPOINTS=good.host, KVCTL_TOKEN_FILE="kvd")) is None
    assert "with a token" in failure_of(*call(whole.encode(), KVCTL_ENDPOINTS=good.host, CREDENTIALS_DIRECTORY="."))
    for empty in {"KVCTL_ENDPOINTS": ""}, {"KVCTL_TOKEN_FILE": ""}, {"KVCTL_ENDPOINTS": "", "KVCTL_TOKEN_FILE": "kvd"}:
        assert "is set but empty" in failure_of(*call(whole.encode(), CREDENTIALS_DIRECTORY=".", **empty))
    assert driver.call(*call(b"", KVCTL_ENDPOINTS=whole, KVCTL_TOKEN_FILE="")) is None
    assert "is set: pass the" in failure_of(*call(b"", CREDENTIALS_DIRECTORY="other"))
    for path, remedy in ("kvd", "token create"), (whole, "put that"), (SECRET, "its path"), ("/dev/zero", "64 KiB"):
        assert remedy in failure_of(*call(b"", KVCTL_TOKEN_FILE=path))


def check_routes() -> None:
    """A right client fails this once in a billion runs."""
    servers = [Server(right) for _ in range(3)]
    for _ in range(60):
        driver.call(string_of(*servers), 30, "get", "k")
    assert all(server.names for server in servers)

    servers[0].failure = 503, "no_quorum", ""
    successors: set[int] = set()
    for _ in range(400):
        before = [len(server.names) for server in servers]
        driver.call(string_of(*servers), 30, "get", "k")
        asked = {at for at, server in enumerate(servers) if len(server.names) > before[at]}
        successors |= asked if 0 in asked else set()
        if len(successors) == 3:
            break
    assert len(successors) == 3
    assert "'code': 'no_quorum'" in failure_of(string_of(dead, servers[0], dead), 2, "get", "k")


def check_overload() -> None:
    """A write is retried only while a whole attempt fits. A busy machine may still shorten the last one."""
    server = Server(right)
    server.failure = 429, "overloaded", ""
    assert "'outcome': 'not_applied'" in failure_of(string_of(server), 6, "put", "k", "v")
    timeouts = re.findall(rb"timeout=(\d+)ms", server.received)
    assert set(timeouts[:-1]) == {b"2000"}, timeouts


def check_slow_handshakes() -> None:
    """Each handshake takes longer than an ordinary attempt of a renewal may."""
    server = Server(right)
    text = string_of(server)
    assert driver.call(text, 30, "grant", "k", 9) is True
    server.handshake_seconds = 1.55
    before = server.received.count(b"PUT /v1/leases/")
    while server.received.count(b"PUT /v1/leases/") == before:
        assert not driver.call(text, 30, "is_lost", "k")
        time.sleep(0.05)


def fuzz_certificate() -> None:
    """The parser raises nothing, and no damage makes it take the key in another field."""
    decoy, chance = Key("-set_serial", f"0x{right.public.hex()}"), random.Random(1)
    for key in right, decoy:
        whole = key.certificate
        assert kvd.tls._public_key(whole) == key.public
        loose = [b"\x30\x80" + whole[4:] + b"\0\0", b"\x30\x83\0" + whole[2:], whole + b"\0"]
        assert not any(map(kvd.tls._public_key, [*loose, *(whole[:end] for end in range(len(whole)))]))
        for _ in range(30_000):
            changed = bytearray(whole)
            for _ in range(chance.randint(1, 4)):
                at, size = chance.randrange(chance.choice([20, len(whole)])), chance.choice([0, 1, 1, 1, 2])
                byte = chance.choice([0, 0x30, 0x7F, 0x80, 0x81, 0x82, 0xFF, chance.randrange(256)])
                changed[at:at + size] = [byte] * chance.choice([size, size, 0, 1])
            found = kvd.tls._public_key(bytes(changed))
            assert found is None or (found[0] == 0x30 and found in changed), changed.hex()
            assert key is right or found != right.public, changed.hex()


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    driver = getattr(drivers, sys.argv[1])()
    right = Key()
    good, dead = Server(right), Server(right)
    dead.shutdown()
    # The socket stays bound, so no other program can get its port.
    dead.socket.close()
    dead.socket = socket.socket()
    dead.socket.bind(dead.server_address)
    for check in (check_login, check_wrong_servers, check_malformed, check_environment, check_routes,
                  check_overload, check_slow_handshakes):
        check()
    if sys.argv[1] == "Blocking":
        fuzz_certificate()
