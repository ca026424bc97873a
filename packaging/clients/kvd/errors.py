"""Errors, and what they say about a request."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from typing import Any

# After these statuses, another node or a later attempt may succeed. 0 stands for no response.
_TRANSIENT = {0, 429, 502, 503, 504}
# Hexadecimal digits that may be a secret in the wrong place. Those within a longer name, as in user/HASH, are not.
_SECRET = re.compile(r"(?<![\w/.{}-])(?=\d*[a-f])([0-9a-f]{4})[0-9a-f]{28,}", re.IGNORECASE)
_PORTS = "A URL needs the port of the HTTP API, usually 7402. For port 7400, pass the connection string instead"


class KvdError(Exception):
    """A failed request. For a write, `outcome` is "not_applied", or "unknown" if it may have taken effect."""

    def __init__(self, code: str, message: str, status: int = 0, outcome: str | None = None) -> None:
        super().__init__(code, _SECRET.sub(r"\1***", str(message)))
        self.code = code
        self.status = status
        self.outcome = outcome

    def __str__(self) -> str:
        return ": ".join(self.args)


class _InvalidArgument(KvdError, ValueError):
    """Has the code with which a node would refuse the argument."""


class _WrongServer(ValueError):
    """A server that must not get the token. If all are such, the request fails with this code and status."""

    def __init__(self, code: str, message: str, status: int) -> None:
        super().__init__(message)
        self.code = code
        self.status = status


def _failure(document: Any, status: int) -> KvdError:
    """Raises LookupError or TypeError unless the document is one of kvd's errors."""
    if document["schema"] != "kvd.error/1" or status < 400 or not isinstance(document["error"], str):
        raise TypeError("the document is no error")
    # The advice for other failures is about retries, which the client has made already.
    advice = f": {document['advice']}" if status in (400, 401, 403, 413) and document.get("advice") else ""
    return KvdError(document["error"], document["message"] + advice, status, document["outcome"])


@contextlib.contextmanager
def _unless_condition_fails() -> Iterator[None]:
    try:
        yield
    except KvdError as error:
        if error.code != "condition_failed":
            raise


def _is_refusal(error: KvdError) -> bool:
    """Whether the request has failed for good. A proxy's page says nothing about that."""
    return error.status not in _TRANSIENT and error.code != "http_error"


def _is_conflict(error: KvdError) -> bool:
    return _is_refusal(error) and error.status in (409, 412)
