using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd.Concurrency;

/// <summary>
/// The calls on the keys NAME/LEASE of a lock or an election. The key with the lowest create revision is the owner. The
/// recipes in etcd's clients use the same keys, so both exclude each other.
/// </summary>
internal sealed class QueueCalls(ByteString name)
{
    private readonly KeyRange _keys = KeyRange.OfPrefix([.. name.Span, (byte)'/']);

    /// <summary>The request for the owner's key.</summary>
    public RangeRequest Owner => new()
    {
        Key = ByteString.CopyFrom(_keys.Start.Span),
        RangeEnd = ByteString.CopyFrom(_keys.End.Span),
        SortTarget = SortTarget.Create,
        SortOrder = SortOrder.Ascend,
        Limit = 1,
    };

    public static EtcdCall Proclaim(LeaderKey place, ByteString value) =>
        IfCreatedAt(place.Key, place.Rev, new RequestOp { RequestPut = new PutRequest { Key = place.Key, Value = value, Lease = place.Lease } });

    public static EtcdCall Leave(LeaderKey place) =>
        IfCreatedAt(place.Key, place.Rev, new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = place.Key } });

    /// <summary>Gives up a place, unless another call has written its key since.</summary>
    /// <param name="entered">The response to <see cref="Enter"/> or <see cref="Reclaim"/>.</param>
    public static EtcdCall Withdraw(TxnResponse entered)
    {
        var own = OwnIn(entered);
        var unchanged = new Compare { Key = own.Key, Target = Compare.Types.Target.Mod, ModRevision = own.ModRevision };
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = own.Key } };
        return new EtcdCall { Txn = new TxnRequest { Compare = { unchanged }, Success = { delete } } };
    }

    /// <summary>A read that only shows whether the node reaches a primary.</summary>
    public EtcdCall Probe(long lease) => new() { Range = new RangeRequest { Key = KeyOf(lease), CountOnly = true } };

    /// <summary>
    /// Takes a place, or keeps the one that the lease has. It writes the key in both cases, so that the
    /// <see cref="Withdraw"/> of an earlier call, which any node may still be repeating, has no effect.
    /// </summary>
    /// <param name="value">Null leaves the value of an existing key as it is.</param>
    public EtcdCall Enter(long lease, ByteString? value)
    {
        var call = IfCreatedAt(KeyOf(lease), 0, WriteAndRead(lease, value ?? ByteString.Empty));
        call.Txn.Failure.Add(WriteAndRead(lease, value));
        return call;
    }

    /// <summary>As <see cref="Enter"/>, but the comparison fails if the place is lost.</summary>
    public EtcdCall Reclaim(LeaderKey place, ByteString? value) =>
        IfCreatedAt(place.Key, place.Rev, WriteAndRead(place.Lease, value));

    /// <summary>Returns the caller's key from the response to a call for its place.</summary>
    public static KeyValue OwnIn(TxnResponse response) => response.Responses[^2].ResponseRange.Kvs[0];

    /// <param name="entered">The response to <see cref="Enter"/> or <see cref="Reclaim"/>.</param>
    public LeaderKey PlaceIn(TxnResponse entered, out bool isOwner)
    {
        var own = OwnIn(entered);
        isOwner = entered.Responses[^1].ResponseRange.Kvs[0].CreateRevision == own.CreateRevision;
        return new LeaderKey { Name = name, Key = own.Key, Lease = own.Lease, Rev = own.CreateRevision };
    }

    /// <summary>Reads a place's key and the last one before it. The comparison fails if the place is lost.</summary>
    public EtcdCall ReadPredecessor(LeaderKey place) => IfCreatedAt(
        place.Key, place.Rev, KeysOf(new RangeRequest { Key = place.Key }),
        KeysOf(new RangeRequest(Owner) { SortOrder = SortOrder.Descend, MaxCreateRevision = place.Rev - 1 }));

    /// <param name="revision">0 stands for the absence of the key.</param>
    private static EtcdCall IfCreatedAt(ByteString key, long revision, params RequestOp[] then) => new()
    {
        Txn = new TxnRequest { Compare = { new Compare { Key = key, Target = Compare.Types.Target.Create, CreateRevision = revision } }, Success = { then } },
    };

    private static RequestOp KeysOf(RangeRequest range) => new() { RequestRange = new RangeRequest(range) { KeysOnly = true } };

    private RequestOp[] WriteAndRead(long lease, ByteString? value)
    {
        var put = new PutRequest { Key = KeyOf(lease), Lease = lease, IgnoreValue = value is null };
        put.Value = value ?? ByteString.Empty;
        return [new RequestOp { RequestPut = put }, KeysOf(new RangeRequest { Key = put.Key }), KeysOf(Owner)];
    }

    private ByteString KeyOf(long lease) => ByteString.CopyFrom(
        [.. _keys.Start.Span, .. Encoding.ASCII.GetBytes(lease < 0 ? $"-{-lease:x}" : $"{lease:x}")]);
}
