"""Connection strings and URLs. No message repeats a part of one, because the secret may be in any place."""

from __future__ import annotations

import base64
import codecs
import contextlib
import ipaddress
import os
import re
import urllib.parse
from collections.abc import Callable, Sequence
from typing import TypeVar

from .tls import _Login

_TOKEN_FILE_BYTES = 64 << 10
_SOURCES = ("pass the kvd:// connection string that 'kvctl token create' prints, "
            'or a list of URLs such as ["http://127.0.0.1:7402"]')
_ParsedT = TypeVar("_ParsedT")
_Cluster = tuple[list[urllib.parse.SplitResult], _Login]


def _find_cluster() -> _Cluster:
    """Has the rules of kvctl: see "Finding the cluster" in docs/reference/command-line.md."""
    endpoints, token_file = os.environ.get("KVCTL_ENDPOINTS"), os.environ.get("KVCTL_TOKEN_FILE")
    if endpoints == "" or (endpoints is None and token_file == ""):
        empty = "KVCTL_ENDPOINTS" if endpoints == "" else "KVCTL_TOKEN_FILE"
        raise ValueError(f"{empty} is set but empty, so it names no cluster: set it, or unset it")
    if endpoints and ("kvd://" in endpoints or not token_file):
        return _from("KVCTL_ENDPOINTS", _parse_cluster, endpoints)
    if token_file:
        urls, login = _from("KVCTL_TOKEN_FILE", _read_token_file, token_file)
        return _from("KVCTL_ENDPOINTS", _parse_hosts, endpoints) if endpoints else urls, login
    directory = os.environ.get("CREDENTIALS_DIRECTORY")
    if directory and os.path.exists(path := os.path.join(directory, "kvd")):
        return _from("LoadCredential=kvd", _read_token_file, path)
    raise ValueError(f"none of KVCTL_ENDPOINTS, KVCTL_TOKEN_FILE and LoadCredential=kvd:PATH is set: {_SOURCES}")


def _from(source: str, parse: Callable[[str], _ParsedT], text: str) -> _ParsedT:
    try:
        return parse(text)
    except ValueError as error:
        raise ValueError(f"{source}: {error}") from None


def _read_token_file(path: str) -> _Cluster:
    if "kvd://" in path:
        raise ValueError("expected the path of a file, but got a connection string: put that into KVCTL_ENDPOINTS")
    try:
        with open(path, "rb") as file:
            data = file.read(_TOKEN_FILE_BYTES + 1)
    except OSError as error:
        raise ValueError(f"the file cannot be read ({error.strerror}): check its path and its mode. "
                         "In a systemd unit, pass it with LoadCredential=kvd:PATH") from None
    if len(data) > _TOKEN_FILE_BYTES:
        raise ValueError("the file is larger than 64 KiB: check that it is the right one")
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = data.decode("utf-16" if is_wide else "utf-8-sig", "replace")
    if "\0" in text or (is_wide and "\ufffd" in text):
        raise ValueError("the file is neither UTF-8 nor whole UTF-16 with a byte order mark: save it as UTF-8")
    return _parse_cluster(text)


def _parse_cluster(text: str) -> _Cluster:
    """Takes one connection string: alone, in a line such as KVCTL_ENDPOINTS='kvd://...', or in JSON."""
    lines = re.split(r"[\r\n]", text.lstrip("\ufeff"))
    content = "\n".join(line for line in lines if not line.lstrip().startswith(("#", ";")))
    content = ",".join(part.strip(" \t") for part in content.split(","))
    found = {re.split(r"""[^!-~]|["'`;]""", rest)[0] for rest in content.split("kvd://")[1:]}
    if len(found) > 1:
        raise ValueError(f"there are {len(found)} connection strings: keep one")
    if not found:
        raise ValueError(f"there is no connection string with a token: {_SOURCES}")
    token, at, rest = found.pop().partition("@")
    name, _, secret = token.partition(":")
    hosts, _, key = rest.rpartition("/")
    if not (at and name and secret):
        raise ValueError(f"the connection string has no token: {_SOURCES}")
    for part, value, pattern in ("secret", secret, r"[0-9a-fA-F]{32}"), ("key", key, r"[\w-]{43}=?"):
        if not re.fullmatch(pattern, value):
            raise ValueError(f"the {part} of the connection string is truncated or malformed: "
                             "copy all of kvd://NAME:SECRET@HOSTS/KEY, as 'kvctl token create' prints it")
    return _parse_hosts(hosts), _Login(bytes.fromhex(secret), base64.urlsafe_b64decode(key[:43] + "="))


def _parse_hosts(hosts: str) -> list[urllib.parse.SplitResult]:
    pattern = r"([\w.-]{1,253}|\[([\w:.%-]+)])(?::(\d{1,5}))?"
    parts, urls = hosts.split(","), []
    for part in parts:
        with contextlib.suppress(ValueError):
            host = re.fullmatch(pattern, part.strip(), re.ASCII)
            if host and 0 < (port := int(host[3] or 7400)) < 65536 and (not host[2] or ipaddress.IPv6Address(host[2])):
                urls.append(urllib.parse.urlsplit(f"https://{host[1]}:{port}"))
    if len(urls) < len(parts):
        raise ValueError("write the hosts as HOST or HOST:PORT, with commas between them. A local socket does not work")
    return urls


def _parse_urls(urls: Sequence[str]) -> list[urllib.parse.SplitResult]:
    """No message repeats a URL, which may contain a secret."""
    if isinstance(urls, (bytes, os.PathLike)):
        raise TypeError("pass the connection string as a str, or name its file in KVCTL_TOKEN_FILE")
    parsed = []
    with contextlib.suppress(ValueError):
        parsed = [urllib.parse.urlsplit(str(url)) for url in urls]
    if any(url.scheme == "kvd" for url in parsed):
        raise ValueError("a connection string has all hosts and the token: pass it alone, not in a list")
    if any("@" in url.netloc for url in parsed):
        raise ValueError("a URL must not contain a user or a password: pass the secret as the argument token")
    # A password with a slash looks like a port, and reading such a port raises an error that quotes it.
    with contextlib.suppress(ValueError):
        if parsed and all(url.scheme in ("http", "https") and url.hostname and url.port != 0 for url in parsed):
            return parsed
    raise ValueError(f"the first argument is invalid: {_SOURCES}")
