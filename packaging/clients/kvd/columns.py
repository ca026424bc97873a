"""Decodes records in columns. docs/reference/http-api.md has the layout."""

from __future__ import annotations

import json
import struct
from collections.abc import Sequence
from datetime import datetime, timedelta, timezone
from itertools import repeat
from typing import Any

from .errors import KvdError, _failure
from .records import Record

_COLUMNS = "application/vnd.kvd.records"
_ACCEPT_COLUMNS = {"Accept": _COLUMNS}
_ABSENT, _STALE, _FAILED, _COMMON_PREFIX = 1, 2, 4, 8
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
# The end of the year 9999.
_LAST_MS = 253_402_300_799_999
_MALFORMED = "the records are cut or malformed"


def _decode_columns(body: bytes, keys: Sequence[str] | None) -> list[Any]:
    """Returns a listing's records, or a record, None or a KvdError for each key of a get. Raises only ValueError."""
    count, length = struct.unpack_from("<II", body) if len(body) >= 8 else (0, 0)
    first = 12 + 25 * count
    if not first <= length == len(body) or (keys is not None and len(keys) != count):
        raise ValueError(_MALFORMED)
    offsets = list(struct.unpack_from(f"<{2 * count + 1}I", body, 8 + 16 * count))
    if offsets[0] != first or offsets[-1] > length or sorted(offsets) != offsets:
        raise ValueError(_MALFORMED)
    lines = body[offsets[-1]:].decode("ascii").split("\n")
    if lines.pop() or len(lines) != count:
        raise ValueError(_MALFORMED)
    names = _column_of_keys(body, offsets[:count + 1]) if keys is None else keys
    values = [body[start:end] for start, end in zip(offsets[count:], offsets[count + 1:])]
    # The constructor of a named tuple would take most of the time.
    new: Any = tuple.__new__
    records = list(map(new, repeat(Record), zip(names, values, lines)))
    flags = body[first - count:first]
    if flags.count(0) != count or not all(lines) or not body.startswith(bytes(16 * count), 8):
        numbers = struct.unpack_from(f"<{2 * count}Q", body, 8)
        records = list(map(_completed, records, flags, numbers[:count], numbers[count:]))
        if keys is None and not all(isinstance(record, Record) for record in records):
            raise ValueError(_MALFORMED)
    return records


def _column_of_keys(body: bytes, offsets: list[int]) -> list[str]:
    if body[offsets[0]:offsets[-1]].isascii():
        text = body[:offsets[-1]].decode("latin-1")
        return [text[start:end] for start, end in zip(offsets, offsets[1:])]
    return [body[start:end].decode("utf-8", "surrogateescape") for start, end in zip(offsets, offsets[1:])]


def _completed(record: Record, flags: int, expiry_ms: int, lease: int) -> Record | KvdError | None:
    if flags & _FAILED:
        try:
            if len(record.revision) == 3 and record.revision.isdigit():
                return _failure(json.loads(record.value.decode()), int(record.revision))
        except (LookupError, TypeError, RecursionError):
            pass
        raise ValueError(_MALFORMED)
    if flags & _ABSENT:
        return None
    if flags & _COMMON_PREFIX or not record.revision:
        raise ValueError(_MALFORMED)
    if expiry_ms:
        record.expires_at = _EPOCH + timedelta(milliseconds=min(expiry_ms, _LAST_MS))
    if lease:
        record.lease = f"{lease:016x}"
    if flags & _STALE:
        record.stale = True
    return record
