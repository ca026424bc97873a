"""Tells kvd's answers from those of a proxy, and decodes them."""

from __future__ import annotations

import base64
import contextlib
import json
import re
from collections.abc import Mapping
from typing import Any

from .errors import _PORTS, KvdError
from .http import _Reply, _Request
from .records import Record

# The documents in kvd's answer to a request. Those of all other requests are "kvd.write/1".
_SCHEMAS = {"GET keys": "kvd.scan/1", "POST get": "kvd.read/1", "POST leases/": "kvd.lease/1",
            "POST locks/": "kvd.lease/1", "POST changes": "kvd.changes/1"}
_DELETED = "kvd.deleted/1"
_FOREIGN = f", but not an answer of kvd: check the URL, and any proxy on the way. {_PORTS}"


def _answer(request: _Request, reply: _Reply) -> _Reply | KvdError:
    """Returns kvd's success or kvd's failure. It raises "http_error" for any other response."""
    with contextlib.suppress(ValueError, LookupError, TypeError):
        if reply.status == 200:
            return reply._replace(documents=_documents(request, reply))
        if reply.status == 304 and _page_hash(reply.headers["etag"]) == _page_hash(request.headers["If-None-Match"]):
            return reply
        failure = json.loads(reply.body)
        if reply.status >= 400 and failure["schema"] == "kvd.error/1":
            if (request.method, request.path, reply.status, failure["error"]) == ("GET", "keys/", 404, "not_found"):
                return reply
            # The advice for other failures is about retries, which the client has made already.
            advice = f": {failure['advice']}" if reply.status in (400, 401, 403, 413) and failure.get("advice") else ""
            return KvdError(failure["error"], failure["message"] + advice, reply.status, failure["outcome"])
    # A proxy may replace any answer, so the status does not tell whether it has passed the request on.
    raise KvdError("http_error", f"status {reply.status}{_FOREIGN}", reply.status, "unknown")


def _documents(request: _Request, reply: _Reply) -> list[Any]:
    """Raises an error unless the reply has all that kvd sends with a success of this request."""
    route = f"{request.method} {request.path}"
    media_type = reply.headers.get("content-type", "").partition(";")[0]
    if route == "GET keys/":
        documents = []
        marks = ["kvd-achieved" in reply.headers, media_type == "application/octet-stream"]
    else:
        documents = [json.loads(line) for line in reply.body.splitlines()]
        is_difference = _is_difference(reply)
        schemas = [_SCHEMAS.get(route, "kvd.write/1"), *([_DELETED] if is_difference else [])]
        marks = [document["schema"] in schemas for document in documents]
        marks.append(not is_difference or "Kvd-Delta" in request.headers)
        marks.append(bool(documents) or media_type == "application/x-ndjson")
        if route == "GET keys":
            marks.append(bool(_page_hash(reply.headers["etag"])))
        else:
            marks.append(len(documents) == request.lines)
    if not all(marks) or (route in ("GET keys/", "PUT keys/", "POST locks/") and not reply.revision):
        raise ValueError("the reply is not kvd's")
    return documents


def _is_difference(reply: _Reply) -> bool:
    """A proxy may have dropped either mark."""
    return "kvd-delta-of" in reply.headers or "delta=true" in reply.headers.get("content-type", "")


def _page_hash(etag: str) -> str:
    """Returns a listing's ETag without what a compressing proxy adds. Any other tag is an IndexError."""
    return str(re.findall(r'"([0-9a-f]{32})\b', etag)[0])


def _record(key: bytes, value: bytes, revision: str, lease: str | None, achieved: str | None = None) -> Record:
    record = Record(key.decode(errors="surrogateescape"), value, revision)
    record.lease = lease
    record.stale = achieved == "nearest"
    return record


def _record_of(line: Mapping[str, Any]) -> Record:
    return _record(_bytes(line["key"]), _bytes(line["value"]), line["revision"], line.get("lease"), line["achieved"])


def _bytes(field: Mapping[str, str]) -> bytes:
    return field["utf8"].encode() if "utf8" in field else base64.b64decode(field["base64"])


def _field(data: bytes) -> dict[str, str]:
    return {"base64": base64.b64encode(data).decode()}
