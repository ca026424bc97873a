"""Encodes records in columns, as a node does."""

import itertools
import json
import struct
from typing import NamedTuple

MEDIA_TYPE = "application/vnd.kvd.records"


class Row(NamedTuple):
    key: bytes = b""
    value: bytes = b""
    line: str = "1.2@3.0.n1"
    flags: int = 0
    expiry_ms: int = 0
    lease: int = 0


ABSENT = Row(line="", flags=1)


def failed(status: int, code: str) -> Row:
    document = {"schema": "kvd.error/1", "error": code, "message": "it has failed", "outcome": None}
    return Row(value=json.dumps(document).encode() + b"\n", line=str(status), flags=4)


def encode(rows: list[Row]) -> bytes:
    count, parts = len(rows), [row.key for row in rows] + [row.value for row in rows]
    offsets = itertools.accumulate(map(len, parts), initial=12 + 25 * count)
    numbers = [row.expiry_ms for row in rows] + [row.lease for row in rows]
    rest = (struct.pack(f"<{2 * count}Q{2 * count + 1}I", *numbers, *offsets) + bytes(row.flags for row in rows)
            + b"".join(parts) + "".join(row.line + "\n" for row in rows).encode())
    return struct.pack("<II", count, 8 + len(rest)) + rest
