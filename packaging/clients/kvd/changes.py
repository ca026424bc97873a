"""The copy of a prefix that needs several pages. Joined pages could show half a batch."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .cancellation import _Scope
from .documents import _bytes, _record
from .limits import _PAUSE_SECONDS
from .records import Record, Records
from .routing import _Nodes

# It sorts behind every time.
_NEVER = "never"
# Half of a page.
_SMALL_RECORDS, _SMALL_BYTES = 5000, 2 << 20


class _Changes:
    def __init__(self, nodes: _Nodes, prefix: bytes, scope: _Scope) -> None:
        self._nodes = nodes
        self._prefix = prefix
        self._scope = scope
        # Each record has the time at which it expires.
        self._partitions: dict[int, dict[bytes, tuple[Record, str]]] = {}
        self._first_expiry = _NEVER
        self._position = ""
        self._has_news = True
        self._has_more = True

    async def read(self) -> Records | None:
        """Returns the next state that has existed, or None without a change. After a failure, it can go on."""
        is_complete = False
        while not is_complete:
            if not self._has_more:
                await self._nodes.runtime.sleep(_PAUSE_SECONDS, self._scope)
            reply = await self._nodes.request("POST", "changes", {"prefix": self._prefix},
                                              body=self._position.encode(), scope=self._scope)
            [news] = reply.documents
            for part in news["by_partition"]:
                self._apply(part["partition"], part["reset"], part["changes"])
            self._expire(news["expired_through"] or "")
            self._position, self._has_more, is_complete = news["position"], news["more"], news["complete"]
        if not self._has_news:
            return None
        self._has_news = False
        entries = sorted(entry for partition in self._partitions.values() for entry in partition.items())
        return Records((record.key, record) for _, (record, _) in entries)

    def _apply(self, partition: int, is_reset: bool, changes: Iterable[Mapping[str, Any]]) -> None:
        self._has_news = True
        if is_reset:
            self._partitions[partition] = {}
        records = self._partitions[partition]
        for change in changes:
            key, expiry = _bytes(change["key"]), change["expires_at"] or _NEVER
            if change["value"] is None:
                records.pop(key, None)
            else:
                records[key] = _record(key, _bytes(change["value"]), change["revision"], change["lease"]), expiry
                self._first_expiry = min(self._first_expiry, expiry)

    def _expire(self, through: str) -> None:
        if through < self._first_expiry:
            return
        self._has_news, self._first_expiry = True, _NEVER
        for records in self._partitions.values():
            for key, (_, expiry) in list(records.items()):
                if expiry <= through:
                    del records[key]
                else:
                    self._first_expiry = min(self._first_expiry, expiry)


def _is_small(records: Records) -> bool:
    """Whether one page holds them with room to spare."""
    return len(records) <= _SMALL_RECORDS and sum(len(key) + len(record.value)
                                                  for key, record in records.items()) <= _SMALL_BYTES
