"""Records, and the operations and results of a batch."""

from __future__ import annotations

import json
from datetime import datetime, timedelta
from typing import Any, Literal, NamedTuple, TypedDict, Union

# A number stands for seconds.
_Duration = Union[float, timedelta]


class _RecordFields(NamedTuple):
    key: str
    value: bytes
    revision: str


class Record(_RecordFields):
    """Unpacks to key, value and revision. `lease` is the id of the lease with which the record ends, if any.

    `expires_at` is a time in UTC, by the cluster's clock. It is None if the record has no time to live.
    `stale` is true if a read with `stale_ok` has reached no primary, so that the record may be out of date.
    """

    lease: str | None = None
    expires_at: datetime | None = None
    stale: bool = False

    @property
    def text(self) -> str:
        try:
            return self.value.decode()
        except UnicodeDecodeError as error:
            error.reason += f", in the value of {self.key!r}"
            raise

    def json(self) -> Any:
        try:
            return json.loads(self.text)
        except json.JSONDecodeError as error:
            error.args = (f"{error}, in the value of {self.key!r}",)
            raise

    @property
    def check(self) -> dict[str, str]:
        """An operation that fails its batch if the record has changed."""
        return {"op": "check", "key": self.key, "if_version": self.revision}


class Records(dict[str, Record]):
    """A result of a watch. If it is `stale`, the watch yields again as soon as a quorum answers."""

    stale: bool = False


class Page(NamedTuple):
    """`cursor` continues the listing, and is None at its end."""

    records: list[Record]
    cursor: str | None


class Result(NamedTuple):
    """What an operation of a batch has done. Only an add has a `sum`, and `previous` needs `print_old`."""

    revision: str | None
    sum: int | None
    previous: bytes | None


# Python 3.9 has no NotRequired, so the optional fields of an operation need a class of their own.
class _CommonOptions(TypedDict, total=False):
    if_absent: Literal[True]
    if_present: Literal[True]
    if_version: str
    print_old: bool


class _PutOptions(_CommonOptions, total=False):
    ttl: Union[_Duration, str]
    lease: str
    keep_ttl: bool


class _AddOptions(_CommonOptions, total=False):
    value: int
    min: int
    max: int
    ttl: Union[_Duration, str]


class Put(_PutOptions):
    """Stores a value in a batch. It may have a `lease`, `keep_ttl`, or a `ttl`, also as a text such as "5m"."""

    op: Literal["put"]
    key: str
    value: Union[str, bytes]


class Add(_AddOptions):
    """Adds `value`, 1 by default, to a counter. The batch fails if the sum would be below `min` or above `max`."""

    op: Literal["add"]
    key: str


class Delete(_CommonOptions):
    """Deletes a key in a batch."""

    op: Literal["delete"]
    key: str


class Expire(_CommonOptions):
    """Changes only a record's expiry. The batch fails if the key has no record."""

    op: Literal["expire"]
    key: str
    ttl: Union[_Duration, str]


class Persist(_CommonOptions):
    """Removes a record's expiry. The batch fails if the key has no record."""

    op: Literal["persist"]
    key: str


class Check(_CommonOptions):
    """Fails its batch unless its condition holds. It needs one of `if_absent`, `if_present` and `if_version`."""

    op: Literal["check"]
    key: str


# `batch` takes any mapping, and `check` is a dict, because type checkers keep dicts and TypedDicts apart. Narrower
# types would break programs that build their operations as plain dicts.
Operation = Union[Put, Add, Delete, Expire, Persist, Check]
