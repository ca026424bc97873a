"""Uses the types of a batch. `mypy --strict` reports each "type: ignore" that suppresses no error."""

from datetime import timedelta

import kvd


def apply_typed(kv: kvd.Client) -> None:
    writes: list[kvd.Operation] = [
        {"op": "check", "key": "{shop}/typed/none", "if_absent": True},
        {"op": "put", "key": "{shop}/typed/gone", "value": b"", "ttl": "5m"},
        kvd.Put(op="put", key="{shop}/typed/sum", value="1", ttl=600),
        kvd.Add(op="add", key="{shop}/typed/sum", value=2, min=0, max=3),
        kvd.Delete(op="delete", key="{shop}/typed/gone"),
    ]
    assert kv.batch(writes)
    [record] = kv.scan("{shop}/typed/")
    assert record.text == "3"
    assert not kv.batch([record.check, kvd.Check(op="check", key=record.key, if_absent=True)])


def plain_dicts_still_pass(kv: kvd.Client, record: kvd.Record) -> None:
    inferred = [record.check, {"op": "put", "key": "k", "value": "v"}]
    inferred.append(dict(op="delete", key="k"))
    mixed: dict[str, object] = {"op": "add", "key": "k", "value": 1}
    kv.batch(inferred)
    kv.batch([mixed, {"op": "put", "key": "k", "value": {"base64": "/wA="}}])


def is_stale(kv: kvd.Client) -> bool:
    plain = next(kv.watch("k"))
    plain = dict(plain)
    return next(kv.watch("k", stale_ok=True)).stale or plain["k"].stale


def only_a_conditional_put_may_return_none(kv: kvd.Client) -> None:
    kv.put("k", "v", timedelta(hours=1)).upper()
    kv.put("k", "v", if_absent=True).upper()  # type: ignore
    kv.batch([kvd.Expire(op="expire", key="k", ttl=timedelta(hours=1)), kvd.Persist(op="persist", key="k")])


def mistakes_fail() -> None:
    kvd.Put(op="put", key="k")  # type: ignore
    kvd.Put(op="put", key="k", value=5)  # type: ignore
    kvd.Put(op="put", key="k", value="v", if_absnet=True)  # type: ignore
    kvd.Add(op="add", key="k", lease="0123456789abcdef")  # type: ignore
    kvd.Expire(op="expire", key="k")  # type: ignore
    kvd.Delete(op="put", key="k")  # type: ignore
    writes: list[kvd.Operation] = []
    writes.append({"op": "remove", "key": "k"})  # type: ignore
