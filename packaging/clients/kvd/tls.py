"""Which servers the client trusts, and gives its token to."""

from __future__ import annotations

import contextlib
import hashlib
import os
import ssl

from .errors import _WrongServer

_ALPN = "kvd-http/1"
_OTHER_KEY = ("the server does not have the key of the connection string. Check its hosts and ports. "
              "After a rotation of the cluster key, use the string that 'kvctl token rotate' has printed")
_OLD_NODE = ("the node takes no connection string from this client: upgrade it to kvd 0.7.0 or later, "
             "or pass the URLs of its HTTP API")


class _Trust:
    """Keeps the TLS context usable: gevent's patch replaces its class, which breaks the contexts made before."""

    def __init__(self, ca_file: str | None, is_pinned: bool) -> None:
        self._is_pinned = is_pinned
        self._ca_file = ca_file
        self._ca: str | None = None
        self._context = self._new_context()
        # A worker may have another directory or user.
        if ca_file and os.path.isfile(ca_file):
            with open(ca_file, encoding="ascii", errors="ignore") as file:
                self._ca = file.read()

    @property
    def context(self) -> ssl.SSLContext:
        if not isinstance(self._context, ssl.SSLContext):
            self._context = self._new_context()
        return self._context

    def _new_context(self) -> ssl.SSLContext:
        if not self._is_pinned:
            return ssl.create_default_context(cafile=None if self._ca else self._ca_file, cadata=self._ca)
        # `_Login` checks the key instead.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("ECDHE+AESGCM:ECDHE+CHACHA20")
        context.set_alpn_protocols([_ALPN])
        return context


class _Login:
    """The token's secret, and the SHA-256 of the only public key that may get it."""

    def __init__(self, secret: bytes, pin: bytes) -> None:
        self._secret = secret
        self._pin = pin
        # During a rotation, a node has two keys, and shows the one with this name.
        self.server_name = f"{pin[:8].hex()}.kvd"

    def secret_for(self, tls: ssl.SSLSocket | ssl.SSLObject) -> bytes:
        key = _public_key(tls.getpeercert(True) or b"")
        if key is None or hashlib.sha256(key).digest() != self._pin:
            raise _WrongServer("unauthorized", _OTHER_KEY, 401)
        if tls.selected_alpn_protocol() != _ALPN:
            raise _WrongServer("unsupported_version", _OLD_NODE, 501)
        return self._secret


def _public_key(der: bytes) -> bytes | None:
    """Returns the SubjectPublicKeyInfo of a certificate (RFC 5280, section 4.1), or None unless it is strict DER.

    It walks to the key by position. A search for the key's bytes would also find them in another field.
    """
    def element(at: int, limit: int, tag: int) -> tuple[int, int]:
        found, length = der[at:at + 2]
        body = at + 2
        if length >= 0x80:
            size = length - 0x80
            length = int.from_bytes(der[body:body + size], "big")
            body += size
            if length < 0x80 or der[at + 2] == 0:
                raise ValueError("the length is indefinite, or not minimal")
        if found != tag or body + length > limit:
            raise ValueError("the element has another tag, or exceeds its parent")
        return body, body + length

    with contextlib.suppress(ValueError):
        at, certificate_end = element(0, len(der), 0x30)
        at, end = element(at, certificate_end, 0x30)
        # These are the version, the serial number, the algorithm, the issuer, the validity and the subject.
        for tag in 0xA0, 0x02, 0x30, 0x30, 0x30, 0x30:
            _, at = element(at, end, tag)
        if certificate_end == len(der):
            return der[at:element(at, end, 0x30)[1]]
    return None
