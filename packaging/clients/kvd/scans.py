"""Pages and scans. The scan of a hash tag shows one moment, because joined pages could show half a batch."""

from __future__ import annotations

import re

from .arguments import _cursor, _flag, _limit, _prefix, _read
from .changes import _PAGES, _SINGLE_PAGE, _Changes, _without_route
from .columns import _ACCEPT_COLUMNS
from .documents import _records
from .errors import _TRANSIENT, KvdError
from .limits import _PAGE_RECORDS, _SCAN_BYTES
from .records import Page, Record
from .routing import _Nodes

_HASH_TAG = re.compile(rb"[^{]*\{[^}]+\}")


class _Scan:
    def __init__(self, nodes: _Nodes, prefix: str, stale_ok: bool, paged: bool, start: str | None, limit: int | None,
                 keys_only: bool, cursor: str | None = None) -> None:
        self._nodes = nodes
        self._prefix = _prefix(prefix)
        self._stale_ok = stale_ok
        self._query: dict[str, object] = {
            "prefix": self._prefix, "start": None if start is None else _prefix(start, "start") or None,
            "keys_only": "true" if _flag("keys_only", keys_only) else None}
        self._left = None if limit is None else _limit(limit)
        is_paged = _flag("paged", paged) or keys_only or start is not None or limit is not None
        self._is_whole = not is_paged and _HASH_TAG.match(self._prefix) is not None
        self._cursor = _cursor(cursor)
        self._has_ended = False

    async def page(self) -> Page:
        """A node may end its page early, so this asks until the limit is reached."""
        records = []
        while (more := await self.next()) is not None:
            records += more
        return Page(records, self._cursor)

    async def next(self) -> list[Record] | None:
        if self._has_ended:
            return None
        limit = _PAGE_RECORDS if self._is_whole else self._left and min(self._left, _PAGE_RECORDS)
        query = dict(self._query, read=_read(self._stale_ok), cursor=self._cursor, limit=limit)
        is_first = self._is_whole and self._cursor is None
        reply = await self._nodes.request("GET", "keys", query, headers=_SINGLE_PAGE if is_first else _ACCEPT_COLUMNS)
        self._cursor = reply.headers.get("kvd-cursor")
        has_more = is_first and self._cursor is not None and reply.headers.get("kvd-achieved") != "nearest"
        if has_more and (records := await self._whole()) is not None:
            self._has_ended = True
            return records
        records = _records(reply)
        if self._left is not None:
            self._left -= len(records)
        self._has_ended = self._cursor is None or (self._left is not None and self._left <= 0)
        return records

    async def _whole(self) -> list[Record] | None:
        """Returns None in an outage, if the caller accepts stale records."""
        try:
            records = await _Changes(self._nodes, self._prefix, self._nodes.pool.closing, _SCAN_BYTES).read()
        except KvdError as error:
            if self._stale_ok and error.status in _TRANSIENT and error.code != "cancelled":
                return None
            raise _without_route(error, _PAGES) from None
        return list((records or {}).values())
