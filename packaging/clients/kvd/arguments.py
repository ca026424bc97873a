"""The checks of arguments. They run before anything is sent."""

from __future__ import annotations

import json
import math
import numbers
import re
from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from .documents import _field
from .errors import _InvalidArgument, KvdError
from .http import _duration
from .limits import _KEY_BYTES

# The fields of each operation of a batch, besides those of all.
_FIELDS = {"put": ("value", "ttl", "lease", "keep_ttl"), "add": ("value", "min", "max", "ttl"), "delete": (),
           "expire": ("ttl",), "persist": (), "check": ()}
_REQUIRED_FIELDS = {"put": ("key", "value"), "expire": ("key", "ttl")}
_COMMON_FIELDS = ("op", "key", "if_absent", "if_present", "if_version", "print_old")


def _invalid(message: str) -> KvdError:
    return _InvalidArgument("invalid_request", message, 400, "not_applied")


def _prefix(prefix: object, name: str = "prefix") -> bytes:
    if type(prefix) is str:
        return prefix.encode("utf-8", "surrogateescape")
    if prefix is None or isinstance(prefix, (list, tuple, set, Mapping)):
        raise TypeError(f"the argument '{name}' must be a string, not {_type_of(prefix)}")
    return bytes(prefix) if isinstance(prefix, (bytes, bytearray)) else str(prefix).encode(errors="surrogateescape")


def _key(key: object) -> bytes:
    encoded = _prefix(key, "key")
    if not encoded:
        raise _invalid("a key must not be empty")
    if len(encoded) > _KEY_BYTES:
        raise _InvalidArgument("too_large", f"a key has at most {_KEY_BYTES} bytes", 413, "not_applied")
    return encoded


def _value(value: object) -> bytes:
    if not isinstance(value, (str, bytes, bytearray)):
        raise TypeError(f"a value must be str or bytes, not {_type_of(value)}")
    return value.encode() if isinstance(value, str) else bytes(value)


def _json_value(value: object) -> bytes:
    # A lone surrogate becomes an escape of JSON.
    text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    return text.encode(errors="backslashreplace")


def _limit(limit: object) -> int:
    if not isinstance(limit, int) or isinstance(limit, bool):
        raise TypeError(f"the argument 'limit' must be an integer, not {_type_of(limit)}")
    if limit < 1:
        raise _invalid(f"'limit' must be at least 1, not {limit}")
    return limit


def _cursor(cursor: object) -> str | None:
    if cursor is None or (isinstance(cursor, str) and re.fullmatch(r"[!-~]+", cursor)):
        return cursor
    raise _invalid("'cursor' must be the field cursor of a page")


def _amount(name: str, amount: object) -> str:
    if amount is None:
        raise TypeError(f"the argument '{name}' must be an integer, not None")
    if not re.fullmatch(r"[-+]?\d+", str(amount)) or not -2**63 <= int(str(amount)) < 2**63:
        raise _invalid(f"'{name}' must be an integer of 64 bits, not {amount!r}")
    return str(amount)


def _seconds(name: str, seconds: Any, least: float, most: float = math.inf) -> float:
    if isinstance(seconds, timedelta):
        seconds = seconds.total_seconds()
    if not isinstance(seconds, numbers.Number) or isinstance(seconds, bool):
        raise TypeError(f"the argument '{name}' must be a number of seconds or a timedelta, not {_type_of(seconds)}")
    number: Any = seconds
    if not least <= float(number) <= most:
        raise _invalid(f"'{name}' must be from {least:.10g} to {most:.10g} seconds, not {seconds}")
    return float(number)


def _flag(name: str, flag: object) -> bool:
    if not isinstance(flag, bool):
        raise TypeError(f"the argument '{name}' must be True or False, not {_type_of(flag)}")
    return flag


def _read(stale_ok: object) -> str:
    return "local" if _flag("stale_ok", stale_ok) else "quorum"


def _ttl(ttl: object) -> str | None:
    return None if ttl is None else _required_ttl(ttl)


def _required_ttl(ttl: object) -> str:
    return _duration(_seconds("ttl", ttl, least=1e-9, most=36500 * 86400))


def _revision(revision: object) -> str:
    if not isinstance(revision, str) or revision == "*" or not re.fullmatch(r"[!#-~]+", revision):
        raise _invalid("a revision must be the text that put returns, or the field revision of a record")
    return revision


def _lease(lease: object) -> str:
    if not isinstance(lease, str) or not re.fullmatch(r"[0-9a-fA-F]{16}", lease):
        raise _invalid("'lease' must be the field id of a lease")
    return lease


def _keeps_ttl(keep_ttl: object, ttl: object, lease: object) -> bool:
    if _flag("keep_ttl", keep_ttl) and (ttl is not None or lease is not None):
        raise _invalid("keep_ttl goes with neither a ttl nor a lease")
    return bool(keep_ttl)


def _put_query(key: object, ttl: object, lease: object, keep_ttl: object = False) -> dict[str, object]:
    if ttl is not None and lease is not None:
        raise _invalid("a record has a ttl or a lease, not both")
    return {"key": _key(key), "ttl": _ttl(ttl), "lease": None if lease is None else _lease(lease),
            "keep_ttl": "true" if _keeps_ttl(keep_ttl, ttl, lease) else None}


def _put_condition(if_absent: object, if_present: object) -> dict[str, str]:
    if _flag("if_absent", if_absent) & _flag("if_present", if_present):
        raise _invalid("if_absent and if_present exclude each other")
    return {"If-None-Match": "*"} if if_absent else {"If-Match": "*"} if if_present else {}


def _operation(operation: object) -> dict[str, object]:
    if not isinstance(operation, Mapping) or operation.get("op") not in tuple(_FIELDS):
        raise _invalid(f"an operation must be a dict whose \"op\" is one of {', '.join(_FIELDS)}")
    kind, fields = operation["op"], dict(operation)
    known = _COMMON_FIELDS + _FIELDS[kind]
    for name in (*fields, *_REQUIRED_FIELDS.get(kind, ("key",))):
        if name not in known:
            raise _invalid(f"the operation {kind} has no field {name!r}, but {', '.join(known)}")
        if fields.get(name) is None:
            raise _invalid(f"the field {name!r} of the operation {kind} must not be missing or None")
    if not isinstance(fields["key"], Mapping):
        fields["key"] = _field(_key(fields["key"]))
    if kind == "put" and not isinstance(fields["value"], Mapping):
        if not isinstance(fields["value"], (str, bytes, bytearray)):
            raise _invalid(f"the value of a put must be str or bytes, not {_type_of(fields['value'])}")
        fields["value"] = _field(_value(fields["value"]))
    if not isinstance(fields.get("ttl", ""), str):
        fields["ttl"] = _ttl(fields["ttl"])
    if _keeps_ttl(fields.pop("keep_ttl", False), fields.get("ttl"), fields.get("lease")):
        fields["keep_ttl"] = True
    for name, check in ("lease", _lease), ("if_version", _revision):
        if name in fields:
            check(fields[name])
    for name, opposite in ("if_absent", "if_present"), ("if_present", "if_absent"):
        if name in fields and not fields[name]:
            raise _invalid(f"{name} must be True: leave it out for no condition, or use {opposite}=True")
    return fields


def _type_of(argument: object) -> str:
    return "None" if argument is None else type(argument).__name__
