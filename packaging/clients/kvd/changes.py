"""The copy of a prefix that needs several pages. Joined pages could show half a batch."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from typing import Any

from .cancellation import _Scope
from .columns import _ACCEPT_COLUMNS
from .documents import _bytes, _record
from .errors import _TRANSIENT, KvdError
from .limits import _PAUSE_SECONDS
from .records import Record, Records
from .routing import _Nodes

# The first of several pages would be downloaded in vain.
_SINGLE_PAGE = {**_ACCEPT_COLUMNS, "Kvd-Single-Page": "true"}
# It sorts behind every time.
_NEVER = "never"
# Half of a page.
_SMALL_RECORDS, _SMALL_BYTES = 5000, 2 << 20
# The memory of a record beside its key and value.
_RECORD_BYTES = 300
_PAGES = "paged=True reads pages, which may show half a batch"


class _Changes:
    def __init__(self, nodes: _Nodes, prefix: bytes, scope: _Scope, max_bytes: float = math.inf) -> None:
        self._nodes = nodes
        self._prefix = prefix
        self._scope = scope
        self._max_bytes = max_bytes
        self._bytes = 0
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
            if self._bytes > self._max_bytes:
                raise KvdError("too_large", f"the records take more than {self._max_bytes / 2**20:.0f} MiB, which is "
                               f"too much to read at one moment: {_PAGES}", 413)
            self._position, self._has_more, is_complete = news["position"], news["more"], news["complete"]
        if not self._has_news:
            return None
        self._has_news = False
        entries = sorted(entry for partition in self._partitions.values() for entry in partition.items())
        return Records((record.key, record) for _, (record, _) in entries)

    def _apply(self, partition: int, is_reset: bool, changes: Iterable[Mapping[str, Any]]) -> None:
        self._has_news = True
        if is_reset:
            self._bytes -= sum(map(_size, self._partitions.get(partition, {}).values()))
            self._partitions[partition] = {}
        records = self._partitions[partition]
        for change in changes:
            key, expiry = _bytes(change["key"]), change["expires_at"] or _NEVER
            self._bytes -= _size(records.pop(key, None))
            if change["value"] is not None:
                value = _bytes(change["value"])
                record = _record(key, value, change["revision"], change["lease"], change["expires_at"])
                records[key] = record, expiry
                self._bytes += _size(records[key])
                self._first_expiry = min(self._first_expiry, expiry)

    def _expire(self, through: str) -> None:
        if through < self._first_expiry:
            return
        self._has_news, self._first_expiry = True, _NEVER
        for records in self._partitions.values():
            for key, (_, expiry) in list(records.items()):
                if expiry <= through:
                    self._bytes -= _size(records.pop(key))
                else:
                    self._first_expiry = min(self._first_expiry, expiry)


def _size(entry: tuple[Record, str] | None) -> int:
    return 0 if entry is None else _RECORD_BYTES + len(entry[0].key) + len(entry[0].value)


def _has_no_changes(error: KvdError) -> bool:
    """An old node or a proxy lacks the route, or the position is of another cluster."""
    return error.status not in _TRANSIENT and (error.status < 500 or error.code == "http_error")


def _without_route(error: KvdError, other_way: str) -> KvdError:
    """Explains the failure of a new copy, if the route is missing."""
    if not _has_no_changes(error) or error.code in ("unauthorized", "too_large", "cancelled"):
        return error
    return KvdError(error.code, f"records of several pages need POST /v1/changes, which got the status {error.status}: "
                    f"upgrade the nodes, or let the proxy pass that route. Otherwise, {other_way}", error.status)


def _is_small(records: Records) -> bool:
    """Whether one page holds them with room to spare."""
    return len(records) <= _SMALL_RECORDS and sum(len(key) + len(record.value)
                                                  for key, record in records.items()) <= _SMALL_BYTES
