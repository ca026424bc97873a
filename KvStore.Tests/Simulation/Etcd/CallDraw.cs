using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Primitives;

using static KvStore.Core.Node.Etcd.Messages.Compare.Types;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Draws the parts of etcd calls, on a few keys under the prefixes "a" and "b". Each put has a value of its own.</summary>
/// <param name="valueBytes">Some values are padded up to this length.</param>
internal sealed class CallDraw(Prng random, ObservedEtcdCalls history, int valueBytes)
{
    /// <summary>Whether a range may name a past revision. The model knows no rows that leave by age.</summary>
    public bool ReadsPast { get; init; } = true;

    private readonly int _keysPerPrefix = random.Next(2, 6);

    /// <summary>The last record that a client was shown of each key, so that comparisons often hold.</summary>
    private readonly Dictionary<ByteString, KeyValue> _shown = [];
    private int _values;

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static RequestOp Op(PutRequest put) => new() { RequestPut = put };

    public static RequestOp Op(RangeRequest range) => new() { RequestRange = range };

    public static RequestOp Op(DeleteRangeRequest delete) => new() { RequestDeleteRange = delete };

    public void OnShown(KeyValue record) => _shown[record.Key] = record;

    public ByteString Key() => Bytes($"{(random.Chance(1, 2) ? 'a' : 'b')}{random.Next(_keysPerPrefix)}");

    /// <summary>One key, a prefix, or all keys from one on.</summary>
    public (ByteString Key, ByteString End) Keys() => random.Next(8) switch
    {
        0 => (Bytes("a"), Bytes("b")),
        1 => (Bytes("b"), Bytes("c")),
        2 => (Key(), Bytes("\0")),
        _ => (Key(), ByteString.Empty),
    };

    /// <summary>Mostly a recent revision. Some are still to come.</summary>
    public long Revision() => Math.Max(1, history.Known.Revision + 2 - random.Next(random.Chance(1, 4) ? 100 : 10));

    public PutRequest Put(ByteString key, long lease = 0) => new()
    {
        Key = key,
        Value = Bytes($"e{++_values}".PadRight(random.Chance(1, 4) ? random.Next(valueBytes) : 0, '.')),
        Lease = lease,
        PrevKv = random.Chance(1, 2),
    };

    public RangeRequest Range()
    {
        var (key, end) = Keys();
        return new RangeRequest
        {
            Key = key,
            RangeEnd = end,
            Revision = random.Chance(1, 4) && ReadsPast ? Revision() : 0,
            Limit = random.Chance(1, 6) ? random.Next(1, 4) : 0,
            KeysOnly = random.Chance(1, 10),
            CountOnly = random.Chance(1, 10),
        };
    }

    public DeleteRangeRequest Delete()
    {
        var (key, end) = random.Chance(1, 2) ? Keys() : (Key(), ByteString.Empty);
        return new DeleteRangeRequest { Key = key, RangeEnd = end, PrevKv = random.Chance(1, 2) };
    }

    /// <summary>An operation that kvd's own protocol has, too.</summary>
    public RequestOp PutOrDelete() => random.Chance(1, 5) ? Op(new DeleteRangeRequest { Key = Key() }) : Op(Put(Key()));

    /// <summary>Writes some keys if none has changed since it was shown, and otherwise reads them.</summary>
    public TxnRequest Swap(params ByteString[] keys) => new()
    {
        Compare = { keys.Select(key => Comparison(key, Result.Equal)) },
        Success = { keys.Select(key => Op(Put(key))) },
        Failure = { keys.Select(key => Op(new RangeRequest { Key = key })) },
    };

    public TxnRequest ValidTxn(long lease)
    {
        var txn = Txn(lease);
        try
        {
            EtcdValidation.Of(new EtcdCall { Txn = txn });
            return txn;
        }
        catch (EtcdException)
        {
            return ValidTxn(lease);
        }
    }

    /// <summary>It may write a key twice, which makes it invalid.</summary>
    private TxnRequest Txn(long lease, int depth = 0) => new()
    {
        Compare = { Several(0, 3, Comparison) },
        Success = { Branch(lease, depth) },
        Failure = { Branch(lease, depth) },
    };

    private List<T> Several<T>(int min, int exclusiveMax, Func<T> draw) => [.. Enumerable.Range(0, random.Next(min, exclusiveMax)).Select(_ => draw())];

    private List<RequestOp> Branch(long lease, int depth)
    {
        var operations = Several(0, 4, () => random.Next(10) switch
        {
            < 4 => Op(Put(Key(), random.Chance(1, 2) ? lease : 0)),
            4 => Op(Delete()),
            5 when depth < 2 => new RequestOp { RequestTxn = Txn(lease, depth + 1) },
            _ => Op(Range()),
        });

        // The check `once` knows an entry by its first put, so that one needs a new value.
        if (operations is [{ RequestPut: not null }, ..] && random.Chance(1, 8)) operations.Add(Op(new PutRequest { Key = Key(), IgnoreValue = true }));
        return operations;
    }

    private Compare Comparison()
    {
        var (key, end) = Keys();
        return end.IsEmpty
            ? Comparison(key, (Result)random.Next(4))
            : new Compare { Key = key, RangeEnd = end, Target = Target.Mod, Result = Result.Less, ModRevision = history.Known.Revision + 1 - random.Next(3) };
    }

    private Compare Comparison(ByteString key, Result result)
    {
        var shown = _shown.GetValueOrDefault(key) ?? new KeyValue();
        return random.Next(8) switch
        {
            0 => new Compare { Key = key, Result = result, Target = Target.Create, CreateRevision = shown.CreateRevision },
            1 => new Compare { Key = key, Result = result, Target = Target.Lease, Lease = shown.Lease },
            2 or 3 => new Compare { Key = key, Result = result, Target = Target.Version, Version = shown.Version },
            4 => new Compare { Key = key, Result = result, Target = Target.Value, Value = shown.Value },
            _ => new Compare { Key = key, Result = result, Target = Target.Mod, ModRevision = shown.ModRevision },
        };
    }
}
