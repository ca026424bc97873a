"""Records, and the operations of a batch."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypedDict, Union


class _RecordFields(NamedTuple):
    key: str
    value: bytes
    revision: str


class Record(_RecordFields):
    """Unpacks to key, value and revision. `lease` is the id of the lease with which the record ends, if any.

    `stale` is true if a read with `stale_ok` has reached no primary, so that the record may be out of date.
    """

    lease: str | None = None
    stale: bool = False

    @property
    def text(self) -> str:
        try:
            return self.value.decode()
        except UnicodeDecodeError as error:
            error.reason += f", in the value of {self.key!r}"
            raise

    @property
    def check(self) -> dict[str, str]:
        """An operation that fails its batch if the record has changed."""
        return {"op": "check", "key": self.key, "if_version": self.revision}


class Records(dict[str, Record]):
    """A result of a watch. If it is `stale`, the watch yields again as soon as a quorum answers."""

    stale: bool = False


# Python 3.9 has no NotRequired, so the optional fields of an operation need a class of their own.
class _CommonOptions(TypedDict, total=False):
    if_absent: Literal[True]
    if_present: Literal[True]
    if_version: str
    print_old: bool


class _PutOptions(_CommonOptions, total=False):
    ttl: Union[float, str]
    lease: str


class _AddOptions(_CommonOptions, total=False):
    value: int
    min: int
    max: int
    ttl: Union[float, str]


class Put(_PutOptions):
    """Stores a value in a batch. It may have a `lease`, or a `ttl` in seconds or as a text such as "5m"."""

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


class Check(_CommonOptions):
    """Fails its batch unless its condition holds. It needs one of `if_absent`, `if_present` and `if_version`."""

    op: Literal["check"]
    key: str


# `batch` takes any mapping, and `check` is a dict, because type checkers keep dicts and TypedDicts apart. Narrower
# types would break programs that build their operations as plain dicts.
Operation = Union[Put, Add, Delete, Check]
