using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>Draws etcd calls on a few keys, values and leases, so that they often meet. Some are invalid.</summary>
internal sealed class RandomCalls(int seed)
{
    private static readonly string[] s_keys = ["a", "a/", "a/1", "a/2", "b", "b\0", "{c}", "\u00ff"];

    private readonly Random _random = new(seed);

    /// <summary>etcd panics if a transaction deletes a key, and then keeps its value or lease in a put.</summary>
    private bool _hasDeleted;

    /// <summary>The newest revision. Calls name those near it.</summary>
    public long Revision { get; set; } = 1;

    public (string Method, IMessage Request) Next()
    {
        _hasDeleted = false;
        return Draw();
    }

    private (string Method, IMessage Request) Draw() => _random.Next(100) switch
    {
        < 25 => ("KV/Put", NextPut()),
        < 50 => ("KV/Range", NextRange()),
        < 85 => ("KV/Txn", NextTxn(depth: 0)),
        < 89 => ("KV/DeleteRange", NextDelete()),
        < 90 => ("KV/Compact", new CompactionRequest { Revision = Near() }),
        < 95 => ("Lease/LeaseGrant", new LeaseGrantRequest { ID = Lease(), TTL = 3600 }),
        < 97 => ("Lease/LeaseRevoke", new LeaseId { ID = Lease() }),
        _ => ("Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = Lease(), Keys = true }),
    };

    private bool Chance(int percent) => _random.Next(100) < percent;

    private long Near() => Math.Max(1, Revision + 1 - _random.Next(12));

    private long Sometimes(long value) => Chance(8) ? value : 0;

    private long Lease() => _random.Next(3) switch { 0 => 1, 1 => -5, _ => long.MaxValue };

    private ByteString Key() => Chance(1) ? ByteString.Empty : Bytes(s_keys[_random.Next(s_keys.Length)]);

    private ByteString End(int percent) => !Chance(percent) ? ByteString.Empty : Chance(25) ? Bytes("\0") : Key();

    private ByteString Value() => Bytes("123"[.._random.Next(4)]);

    private PutRequest NextPut()
    {
        var put = new PutRequest { Key = Key(), PrevKv = Chance(50), IgnoreValue = Chance(8) && !_hasDeleted, IgnoreLease = Chance(8) && !_hasDeleted };
        (put.Value, put.Lease) = (put.IgnoreValue && Chance(90) ? ByteString.Empty : Value(), Chance(20) ? Lease() : 0);
        return put;
    }

    private DeleteRangeRequest NextDelete()
    {
        _hasDeleted = true;
        return new DeleteRangeRequest { Key = Key(), RangeEnd = End(30), PrevKv = Chance(50) };
    }

    private RangeRequest NextRange() => new()
    {
        Key = Key(),
        RangeEnd = End(70),
        Limit = Chance(30) ? _random.Next(4) : 0,
        Revision = Chance(25) ? Near() : 0,
        SortOrder = Chance(40) ? (SortOrder)_random.Next(3) : default,
        SortTarget = Chance(40) ? (SortTarget)_random.Next(5) : default,
        KeysOnly = Chance(10),
        CountOnly = Chance(10),
        MinModRevision = Sometimes(Near()),
        MaxModRevision = Sometimes(Near()),
        MinCreateRevision = Sometimes(Near()),
        MaxCreateRevision = Sometimes(Near()),
    };

    private Compare NextCompare()
    {
        var compare = _random.Next(5) switch
        {
            0 => new Compare { Target = Compare.Types.Target.Version, Version = _random.Next(3) },
            1 => new Compare { Target = Compare.Types.Target.Create, CreateRevision = Chance(50) ? 0 : Near() },
            2 => new Compare { Target = Compare.Types.Target.Mod, ModRevision = Near() },
            3 => new Compare { Target = Compare.Types.Target.Value, Value = Value() },
            _ => new Compare { Target = Compare.Types.Target.Lease, Lease = Lease() },
        };
        (compare.Key, compare.RangeEnd, compare.Result) = (Key(), End(20), (Compare.Types.Result)_random.Next(4));
        return compare;
    }

    private TxnRequest NextTxn(int depth) => new()
    {
        Compare = { Some(3, NextCompare) },
        Success = { Some(4, () => NextOperation(depth)) },
        Failure = { Some(3, () => NextOperation(depth)) },
    };

    private RequestOp NextOperation(int depth) => _random.Next(depth < 2 ? 7 : 6) switch
    {
        < 2 => Op(NextPut()),
        < 5 => Op(NextRange()),
        5 => Op(NextDelete()),
        _ => Op(NextTxn(depth + 1)),
    };

    private T[] Some<T>(int below, Func<T> draw) => [.. Enumerable.Range(0, _random.Next(below)).Select(_ => draw())];
}
