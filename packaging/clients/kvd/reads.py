"""Reads of one key, and of many."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from .arguments import _key
from .cancellation import _Scope
from .columns import _ACCEPT_COLUMNS
from .documents import _field, _record, _records
from .limits import _KEY_BYTES
from .records import Record
from .routing import _Nodes


async def _get_one(nodes: _Nodes, key: bytes, read: str, timeout: float | None = None, scope: _Scope | None = None,
                   is_queued: bool = False) -> Record | None:
    reply = await nodes.request("GET", "keys/", {"key": key, "read": read}, timeout=timeout, scope=scope,
                                is_queued=is_queued)
    if reply.status == 404:
        return None
    header = reply.headers.get
    return _record(key, reply.body, reply.revision, header("kvd-lease"), header("kvd-expires-at"),
                   header("kvd-achieved"))


def _key_texts(keys: list[Any]) -> list[str]:
    """Checks the keys, and returns them as their records will have them."""
    if set(map(type, keys)) == {str} and all(keys) and "".join(keys).isascii() and max(map(len, keys)) <= _KEY_BYTES:
        return keys
    return [_key(key).decode("utf-8", "surrogateescape") for key in keys]


async def _get_together(nodes: _Nodes, keys: Sequence[str], read: str, gathered: _Scope | None = None) -> list[Any]:
    """Takes the result of `_key_texts`. With the scope of gathered gets, a key that has failed has its KvdError."""
    if "".join(keys).isascii():
        # This takes a third of the time that a dict for each key would.
        body = '[{"key":' + json.dumps(keys, separators=('},{"key":', ":"))[1:-1] + "}]"
    else:
        body = json.dumps([{"key": _field(_key(key))} for key in keys])
    return _records(await nodes.request(
        "POST", "get", {"read": read}, headers=_ACCEPT_COLUMNS, body=body.encode(), lines=len(keys), keys=keys,
        scope=gathered, is_queued=True, is_gathered=gathered is not None))
