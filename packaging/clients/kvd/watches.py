"""Watches, which keep a copy of a prefix."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from typing import Any

from .arguments import _read
from .changes import _SINGLE_PAGE, _Changes, _has_no_changes, _is_small, _without_route
from .documents import _DELETED, _bytes, _is_difference, _page_hash, _record_of, _records
from .errors import _TRANSIENT, KvdError
from .http import _Reply
from .limits import _PAGE_RECORDS, _PAUSE_SECONDS, _POLL_SECONDS
from .records import Record, Records
from .routing import _Nodes, _waiting_watches


class _Watch:
    def __init__(self, nodes: _Nodes, prefix: bytes, stale_ok: bool) -> None:
        self._nodes = nodes
        self._prefix = prefix
        self._closing = nodes.pool.closing
        self._stale_ok = stale_ok
        self._last: tuple[dict[str, Record], bool] | None = None
        # The tag of the copy, if a node can wait for its change.
        self._etag: str | None = None
        self._changes: _Changes | None = None

    async def next(self) -> list[Records] | None:
        while not self._closing.is_cancelled:
            try:
                _waiting_watches.add(self)
                records = await self._poll()
            except KvdError as error:
                if error.code == "cancelled" or (self._last is not None and error.status in _TRANSIENT):
                    continue
                raise
            finally:
                _waiting_watches.discard(self)
            if records is not None and (records, records.stale) != self._last:
                self._last = dict(records), records.stale
                return [records]
        return None

    async def _poll(self) -> Records | None:
        if self._changes is not None:
            try:
                return await self._follow(self._changes)
            except KvdError as error:
                if not _has_no_changes(error):
                    raise
                self._changes = None
        if self._last is None:
            return await self._copy_from(await self._list(headers=_SINGLE_PAGE))
        if self._etag is not None:
            return await self._wait(self._last[0], self._etag)
        await self._nodes.runtime.sleep(_PAUSE_SECONDS, self._closing)
        return await self._copy_from(await self._list(headers=_SINGLE_PAGE))

    async def _wait(self, base: Mapping[str, Record], etag: str) -> Records | None:
        began = time.monotonic()
        reply = await self._list(headers={"If-None-Match": etag, "Kvd-Delta": "true"}, wait=_POLL_SECONDS)
        if _is_difference(reply):
            if reply.headers.get("kvd-delta-of") != _page_hash(etag):
                return await self._copy_from(await self._list(headers=_SINGLE_PAGE))
            self._etag = reply.headers["etag"]
            return _with_difference(base, reply.documents)
        if _page_hash(reply.headers["etag"]) != _page_hash(etag) or "kvd-cursor" in reply.headers:
            return await self._copy_from(reply)
        # A caching proxy drops the condition, and then the node does not wait.
        await self._nodes.runtime.sleep(max(0, began + _PAUSE_SECONDS - time.monotonic()), self._closing)
        return None

    async def _copy_from(self, first: _Reply) -> Records | None:
        """`first` is the first page of a listing."""
        self._etag = None
        records, page = Records((record.key, record) for record in _records(first)), first
        records.stale = self._may_be_stale and (first.headers.get("kvd-achieved") != "local" or _has_stale(records))
        if "kvd-cursor" not in first.headers:
            self._etag = None if records.stale else first.headers["etag"]
            return records
        if not records.stale:
            try:
                return await self._follow(_Changes(self._nodes, self._prefix, self._closing))
            except KvdError as error:
                records.stale = self._may_be_stale and error.status in _TRANSIENT
                if not records.stale:
                    raise _without_route(error, "watch a smaller prefix") from None
        # Only a caller that accepts stale records gets here, in an outage.
        self._changes = None
        while (cursor := page.headers.get("kvd-cursor")) is not None:
            page = await self._list(cursor)
            records.update({record.key: record for record in _records(page)})
        return records

    async def _follow(self, changes: _Changes) -> Records | None:
        self._changes = changes
        records = await changes.read()
        if records is not None and _is_small(records):
            self._changes = None
        return records

    @property
    def _may_be_stale(self) -> bool:
        return self._stale_ok and self._last is None

    async def _list(self, cursor: str | None = None, **options: Any) -> _Reply:
        query = {"prefix": self._prefix, "limit": _PAGE_RECORDS, "read": _read(self._may_be_stale), "cursor": cursor}
        return await self._nodes.request("GET", "keys", query, scope=self._closing, **options)


def _has_stale(records: Records) -> bool:
    return any(record.stale for record in records.values())


def _with_difference(base: Mapping[str, Record], lines: Iterable[Mapping[str, Any]]) -> Records:
    """Returns a new copy, in the byte order of its keys."""
    records, has_new_key = Records(base), False
    for line in lines:
        key = _bytes(line["key"]).decode(errors="surrogateescape")
        if line["schema"] == _DELETED:
            records.pop(key, None)
        else:
            has_new_key = has_new_key or key not in records
            records[key] = _record_of(line)
    if has_new_key:
        return Records(sorted(records.items(), key=lambda item: item[0].encode("utf-8", "surrogateescape")))
    return records
