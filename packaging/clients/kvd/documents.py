"""Tells kvd's answers from those of a proxy, and decodes them."""

from __future__ import annotations

import base64
import contextlib
import json
import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from .columns import _COLUMNS, _decode_columns
from .errors import _PORTS, _TRANSIENT, KvdError, _failure
from .http import _Reply, _Request
from .records import Record, Result

# The documents in kvd's answer to a request. Those of all other requests are "kvd.write/1".
_SCHEMAS = {"GET keys": "kvd.scan/1", "POST get": "kvd.read/1", "POST leases/": "kvd.lease/1",
            "POST locks/": "kvd.lease/1", "POST changes": "kvd.changes/1"}
_DELETED = "kvd.deleted/1"
_PAGE_HASH = re.compile(r'"([0-9a-f]{32})\b')
_FOREIGN = f", but not an answer of kvd: check the URL, and any proxy on the way. {_PORTS}"


def _answer(request: _Request, reply: _Reply) -> _Reply | KvdError:
    """Returns kvd's success or kvd's failure. It raises ValueError for cut columns, and "http_error" for all else."""
    if reply.status == 200:
        media_type = reply.headers.get("content-type", "").partition(";")[0]
        if request.path == "keys/" and request.method == "GET":
            has_revision = reply.headers.get("etag", "").count('"') > 0 and reply.revision
            if has_revision and media_type == "application/octet-stream" and "kvd-achieved" in reply.headers:
                return reply
            raise _foreign(reply)
        if media_type == _COLUMNS == request.headers.get("Accept"):
            return _with_columns(request, reply)
    with contextlib.suppress(ValueError, LookupError, TypeError):
        if reply.status == 200:
            return _Reply(200, reply.headers, reply.body, _documents(request, reply))
        if reply.status == 304 and _page_hash(reply.headers["etag"]) == _page_hash(request.headers["If-None-Match"]):
            return reply
        error = _failure(json.loads(reply.body), reply.status)
        is_absent = (request.method, request.path, reply.status, error.code) == ("GET", "keys/", 404, "not_found")
        return reply if is_absent else error
    raise _foreign(reply)


def _foreign(reply: _Reply) -> KvdError:
    # A proxy may replace any answer, so the status does not tell whether it has passed the request on.
    return KvdError("http_error", f"status {reply.status}{_FOREIGN}", reply.status, "unknown")


def _with_columns(request: _Request, reply: _Reply) -> _Reply | KvdError:
    """The failure of one key fails the request, unless its gets were gathered."""
    if request.keys is None and not _PAGE_HASH.search(reply.headers.get("etag", "")):
        raise _foreign(reply)
    records = _decode_columns(reply.body, request.keys)
    if request.keys is not None and not request.is_gathered and KvdError in map(type, records):
        failures = [record for record in records if isinstance(record, KvdError)]
        return min(failures, key=lambda failure: failure.status in _TRANSIENT)
    return _Reply(200, reply.headers, reply.body, (), records)


def _documents(request: _Request, reply: _Reply) -> list[Any]:
    """Raises an error unless the reply has all that kvd sends with a success of this request."""
    route = f"{request.method} {request.path}"
    media_type = reply.headers.get("content-type", "").partition(";")[0]
    documents = [json.loads(line) for line in reply.body.splitlines()]
    is_difference = _is_difference(reply)
    schemas = [_SCHEMAS.get(route, "kvd.write/1"), *([_DELETED] if is_difference else [])]
    marks = [document["schema"] in schemas for document in documents]
    marks.append(not is_difference or "Kvd-Delta" in request.headers)
    marks.append(bool(documents) or media_type == "application/x-ndjson")
    marks.append(bool(_page_hash(reply.headers["etag"])) if route == "GET keys" else len(documents) == request.lines)
    if not all(marks) or (route in ("PUT keys/", "POST locks/") and not reply.revision):
        raise ValueError("the reply is not kvd's")
    return documents


def _is_difference(reply: _Reply) -> bool:
    """A proxy may have dropped either mark."""
    return "kvd-delta-of" in reply.headers or "delta=true" in reply.headers.get("content-type", "")


def _page_hash(etag: str) -> str:
    """Returns a listing's ETag without what a compressing proxy adds. Any other tag is an IndexError."""
    return str(_PAGE_HASH.findall(etag)[0])


def _record(key: bytes, value: bytes, revision: str, lease: str | None = None, expires_at: str | None = None,
            achieved: str | None = None) -> Record:
    record = tuple.__new__(Record, (key.decode("utf-8", "surrogateescape"), value, revision))
    if lease:
        record.lease = lease
    if expires_at:
        # Python reads the Z only from 3.11 on.
        record.expires_at = datetime.fromisoformat(expires_at.replace("Z", "+00:00"))
    if achieved == "nearest":
        record.stale = True
    return record


def _record_of(line: Mapping[str, Any]) -> Record:
    value = _bytes(line["value"]) if line["value"] else b""
    return _record(_bytes(line["key"]), value, line["revision"], line.get("lease"), line.get("expires_at"),
                   line["achieved"])


def _records(reply: _Reply) -> list[Any]:
    """Returns the records of a listing or a get. A node before 0.8.0 sends documents instead of columns."""
    if reply.records is not None:
        return reply.records
    return [_record_of(line) if line.get("found", True) else None for line in reply.documents]


def _result_of(line: Mapping[str, Any]) -> Result:
    total, previous = line.get("sum"), line.get("previous")
    return Result(line["revision"], None if total is None else int(total), _bytes(previous) if previous else None)


def _bytes(field: Mapping[str, str]) -> bytes:
    return field["utf8"].encode() if "utf8" in field else base64.b64decode(field["base64"])


def _field(data: bytes) -> dict[str, str]:
    return {"base64": base64.b64encode(data).decode()}
