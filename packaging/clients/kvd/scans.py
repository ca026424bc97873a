"""Scans. That of a hash tag shows one moment, because joined pages could show half a batch."""

from __future__ import annotations

import re

from .arguments import _flag, _read
from .changes import _PAGES, _SINGLE_PAGE, _Changes, _without_route
from .documents import _record_of
from .errors import _TRANSIENT, KvdError
from .limits import _PAGE_RECORDS, _SCAN_BYTES
from .records import Record
from .routing import _Nodes

_HASH_TAG = re.compile(rb"[^{]*\{[^}]+\}")


class _Scan:
    def __init__(self, nodes: _Nodes, prefix: bytes, stale_ok: bool, paged: bool) -> None:
        self._nodes = nodes
        self._prefix = prefix
        self._stale_ok = stale_ok
        self._is_whole = not _flag("paged", paged) and _HASH_TAG.match(prefix) is not None
        self._cursor: str | None = ""

    async def next(self) -> list[Record] | None:
        if self._cursor is None:
            return None
        query = {"prefix": self._prefix, "read": _read(self._stale_ok), "cursor": self._cursor or None,
                 "limit": _PAGE_RECORDS if self._is_whole else None}
        is_first = self._is_whole and not self._cursor
        reply = await self._nodes.request("GET", "keys", query, headers=_SINGLE_PAGE if is_first else {})
        self._cursor = reply.headers.get("kvd-cursor")
        has_more = is_first and self._cursor is not None and reply.headers.get("kvd-achieved") != "nearest"
        if has_more and (records := await self._whole()) is not None:
            self._cursor = None
            return records
        return [_record_of(line) for line in reply.documents]

    async def _whole(self) -> list[Record] | None:
        """Returns None in an outage, if the caller accepts stale records."""
        try:
            records = await _Changes(self._nodes, self._prefix, self._nodes.pool.closing, _SCAN_BYTES).read()
        except KvdError as error:
            if self._stale_ok and error.status in _TRANSIENT and error.code != "cancelled":
                return None
            raise _without_route(error, _PAGES) from None
        return list((records or {}).values())
