"""Puts, changes of an expiry, and batches."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from .arguments import _operation
from .errors import KvdError, _unless_condition_fails
from .http import _Reply
from .reads import _get_one
from .routing import _Nodes


async def _write(nodes: _Nodes, method: str, path: str, query: Mapping[str, object], body: bytes = b"",
                 condition: Mapping[str, str] | None = None, lines: int = 1) -> _Reply:
    headers = {**(condition or {}), "Idempotency-Key": nodes.ids.new(nodes.timeout)}
    return await nodes.request(method, path, query, headers=headers, body=body, lines=lines)


async def _put_if(nodes: _Nodes, query: Mapping[str, object], value: bytes, condition: Mapping[str, str]) -> str | None:
    with _unless_condition_fails():
        return (await _write(nodes, "PUT", "keys/", query, value, condition)).revision
    return None


async def _replace_value(nodes: _Nodes, key: bytes, revision: str, value: bytes) -> bool:
    """A compare-and-set that keeps the expiry. Below feature level 8, it reads the expiry, and writes it again."""
    condition = {"If-Match": f'"{revision}"'}
    try:
        return await _put_if(nodes, {"key": key, "keep_ttl": "true"}, value, condition) is not None
    except KvdError as refusal:
        if refusal.code != "invalid_request":
            raise
        record = await _get_one(nodes, key, "quorum")
        if record is not None and record.revision == revision:
            # It may be a lock, and to write a lock with its lease would evict the holder.
            if record.lease is not None:
                raise
            expiry = record.expires_at and record.expires_at.isoformat(timespec="milliseconds").replace("+00:00", "Z")
            if await _put_if(nodes, {"key": key, "expires_at": expiry}, value, condition) is not None:
                return True
        # An earlier attempt may have changed the revision, if the level has just risen.
        if refusal.outcome == "unknown":
            raise
        return False


async def _set_expiry(nodes: _Nodes, key: bytes, ttl: str | None) -> bool:
    try:
        await _write(nodes, "DELETE" if ttl is None else "PUT", "expiry/", {"key": key, "ttl": ttl})
    except KvdError as error:
        if error.code == "not_found":
            return False
        if (error.code, error.status) == ("invalid_request", 404):
            message = "the node cannot change an expiry: upgrade all nodes to 0.8.0, and make the upgrade final"
            raise KvdError(error.code, message, error.status, error.outcome) from None
        raise
    return True


async def _apply_batch(nodes: _Nodes, operations: Sequence[Mapping[str, object]]) -> Sequence[Any] | None:
    """Returns a document for each operation, or None if a condition or a bound has failed."""
    checked = [_operation(operation) for operation in operations]
    try:
        return (await _write(nodes, "POST", "batch", {}, json.dumps(checked).encode(), lines=len(checked))).documents
    except KvdError as error:
        if error.code in ("condition_failed", "not_found"):
            return None
        raise
