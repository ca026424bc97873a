"""Fuzzes both decoders of columns. Each must refuse a body or agree with the other. Arguments: a seed, and a count."""

import json
import pathlib
import random
import struct
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from typing import Any, Optional

from kvd import KvdError
from kvd.columns import _decode_columns
from layout import ABSENT, Row, encode, failed

chance = random.Random(int(sys.argv[1]))
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def some_row(is_get: bool, is_plain: bool) -> tuple[Row, Any]:
    """Also returns what a decoder must make of it."""
    kind = chance.randrange(6) if is_get and not is_plain else None
    if kind == 0:
        return ABSENT, None
    if kind == 1:
        return failed(503, "no_quorum"), 503
    key = b"k" if is_get else chance.choice([b"a/b", b"\n", "\ufeffü".encode(), chance.randbytes(3)])
    row = Row(b"" if is_get else key, chance.randbytes(chance.randrange(9)), f"{chance.randrange(999)}.2@3.0.n1")
    if not is_plain:
        row = row._replace(flags=chance.choice([0, 2, 16]), expiry_ms=chance.choice([0, chance.getrandbits(44)]),
                           lease=chance.choice([0, 1, 1 << 32, chance.getrandbits(64)]))
    lease = f"{row.lease:016x}" if row.lease else None
    return row, [key.hex(), row.value.hex(), row.line, lease, row.flags == 2, row.expiry_ms or None]


def changed(body: bytes) -> bytes:
    data = bytearray(body)
    for _ in range(chance.randint(1, 3)):
        at, kind = chance.randrange(len(data) + 1), chance.randrange(5)
        if kind == 0:
            data[at:at + 1] = chance.randbytes(1)
        elif kind == 1:
            data[at:at + 1] = bytes([chance.choice([0, 1, 4, 8, 10, 128, 255])])
        elif kind == 2:
            number = chance.choice([0, 1, len(data) - 1, len(data), len(data) + 1, 2**31, 2**32 - 1]) % 2**32
            data[at & ~3:(at & ~3) + 4] = struct.pack("<I", number)
        elif kind == 3:
            del data[at:at + chance.randint(1, 9)]
        else:
            data[at:at] = chance.randbytes(chance.randint(1, 9))
    # Most changes of the length would not get past the first check.
    if len(data) >= 8 and chance.randrange(4):
        data[4:8] = struct.pack("<I", len(data))
    return bytes(data)


def described(entry: Any) -> Any:
    if entry is None or isinstance(entry, KvdError):
        return entry and entry.status
    expiry_ms = entry.expires_at and (entry.expires_at - EPOCH) // timedelta(milliseconds=1)
    key = entry.key.encode(errors="surrogateescape")
    return [key.hex(), entry.value.hex(), entry.revision, entry.lease, entry.stale, expiry_ms]


def in_python(body: bytes, keys: Optional[list[str]]) -> Any:
    try:
        entries = _decode_columns(body, keys)
    except ValueError:
        return "refused"
    return list(map(described, entries))


cases: list[tuple[bytes, Optional[list[str]], Any]] = []
while len(cases) < int(sys.argv[2]):
    is_get, is_plain = chance.random() < 0.5, chance.random() < 0.3
    rows = [some_row(is_get, is_plain) for _ in range(chance.randrange(5))]
    body, keys = encode([row for row, _ in rows]), ["k"] * len(rows) if is_get else None
    cases.append((body, keys, [expected for _, expected in rows]))
    cases += [(body, ["k"] * (len(rows) + 1), "refused"), (body + b"\n", keys, "refused")]
    cases += [(body[:chance.randrange(len(body))], keys, "refused") for _ in range(5)]
    cases += [(changed(body), keys, ...) for _ in range(40)]
node = subprocess.run(["node", pathlib.Path(__file__).with_suffix(".mjs")], check=True, stdout=subprocess.PIPE,
                      input=json.dumps([[body.hex(), keys] for body, keys, _ in cases]).encode())
in_node = json.loads(node.stdout)
assert len(in_node) == len(cases) and 0.1 < in_node.count("refused") / len(cases) < 0.9
for (body, keys, expected), result in zip(cases, in_node):
    assert in_python(body, keys) == result and expected in (..., result), (body.hex(), keys, expected, result)
