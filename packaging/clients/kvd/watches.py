"""Watches, which keep a copy of a prefix."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .arguments import _read
from .documents import _DELETED, _bytes, _is_difference, _page_hash, _record_of
from .errors import _TRANSIENT, KvdError
from .limits import _POLL_SECONDS
from .records import Record, Records
from .routing import _Nodes, _waiting_watches


class _Watch:
    def __init__(self, nodes: _Nodes, prefix: bytes, stale_ok: bool) -> None:
        self._nodes = nodes
        self._prefix = prefix
        self._closing = nodes.pool.closing
        self._stale_ok = stale_ok
        self._last: tuple[dict[str, Record], bool] | None = None
        self._etag: str | None = None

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
        stale_ok = self._stale_ok and self._last is None
        nodes, query = self._nodes, {"prefix": self._prefix, "limit": 10000, "read": _read(stale_ok)}
        if self._etag is None and self._last is not None:
            # A node can wait for only one page. So a larger prefix is polled, and so is a stale one.
            await nodes.runtime.sleep(1, self._closing)
        known = {} if self._etag is None else {"If-None-Match": self._etag, "Kvd-Delta": "true"}
        wait = _POLL_SECONDS if known else None
        reply = await nodes.request("GET", "keys", query, headers=known, wait=wait, scope=self._closing)
        if reply.status == 304:
            return None
        base, self._etag = self._etag, None
        if base and self._last and _is_difference(reply):
            if reply.headers.get("kvd-delta-of") == _page_hash(base):
                self._etag = reply.headers["etag"]
                return _with_difference(self._last[0], reply.documents)
            reply = await nodes.request("GET", "keys", query, scope=self._closing)
        records, page = Records(), reply
        while True:
            records.update({record.key: record for record in map(_record_of, page.documents)})
            if (cursor := page.headers.get("kvd-cursor")) is None:
                break
            page = await nodes.request("GET", "keys", {**query, "cursor": cursor}, scope=self._closing)
        if stale_ok:
            # A node of 0.4.0 does not send the header.
            is_current = reply.headers.get("kvd-achieved") == "local"
            records.stale = not is_current or any(record.stale for record in records.values())
        if not (records.stale or "kvd-cursor" in reply.headers):
            self._etag = reply.headers["etag"]
        return records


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
