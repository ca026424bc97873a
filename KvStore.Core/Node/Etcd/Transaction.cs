using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>
/// Runs the KV operations of one call. As in etcd, all comparisons, also nested ones, judge the state before the call. The chosen operations are then checked
/// against that state, and run in order. Each sees those before it.
/// </summary>
/// <remarks>
/// Writes to other keys may enter the log first, so the revision of this call's writes is only known when they are applied. Until <see cref="SetRevision"/>,
/// they have the one after the pinned state's, which no stored record has.
/// </remarks>
internal sealed class Transaction(Keyspace keyspace, LeaseCalls leases)
{
    private readonly List<KeyValue> _returned = [];
    private readonly List<ResponseHeader> _headers = [];
    private long _responseBytes;
    private long _writtenBytes;

    /// <summary>The plain batch that has the call's effect.</summary>
    public List<WriteOperation> Writes { get; } = [];

    private long OwnRevision => keyspace.History.Revision + 1;

    public TxnResponse Run(TxnRequest txn)
    {
        var operations = new List<(RequestOp Request, ResponseOp Response)>();
        var response = Choose(txn, operations);
        foreach (var (request, _) in operations)
        {
            if (request.RequestPut is not { } put) continue;
            RequireKey(put);
            leases.RequireForPut(put.Lease);
        }

        foreach (var (request, _) in operations)
            if (request.RequestRange is { } range) keyspace.Require(range);
        foreach (var (request, result) in operations)
        {
            if (request.RequestRange is { } range) result.ResponseRange = Read(range);
            else if (request.RequestPut is { } put) result.ResponsePut = Write(put);
            else result.ResponseDeleteRange = Run(request.RequestDeleteRange);
        }

        return response;
    }

    public RangeResponse Run(RangeRequest range)
    {
        keyspace.Require(range);
        return Read(range);
    }

    public PutResponse Run(PutRequest put)
    {
        leases.RequireForPut(put.Lease);
        RequireKey(put);
        return Write(put);
    }

    public DeleteRangeResponse Run(DeleteRangeRequest delete)
    {
        var response = new DeleteRangeResponse();
        var keys = new List<byte[]>();
        keyspace.Visit(EtcdKeys.RangeOf(delete.Key.Span, delete.RangeEnd.Span), revision: 0, () => delete.PrevKv, (key, record) =>
        {
            keys.Add(key.ToArray());
            if (delete.PrevKv) response.PrevKvs.Add(Return(KeyValues.Of(key, record)));
            return keys.Count <= Limits.BatchOperations;
        });
        foreach (var key in keys) Add(new WriteOperation(WriteKind.Delete, key), null);
        (response.Header, response.Deleted) = (NextHeader(), keys.Count);
        return response;
    }

    /// <summary>Puts the revision that the writes have got into the responses.</summary>
    public void SetRevision(long revision)
    {
        var provisional = OwnRevision;
        foreach (var header in _headers) header.Revision += revision - provisional;
        foreach (var record in _returned)
        {
            if (record.CreateRevision == provisional) record.CreateRevision = revision;
            if (record.ModRevision == provisional) record.ModRevision = revision;
        }
    }

    private static bool Holds(Compare compare, HistoryRecord? record)
    {
        var order = compare.Target switch
        {
            Compare.Types.Target.Version => (record?.Version ?? 0).CompareTo(compare.Version),
            Compare.Types.Target.Create => (record?.CreateRevision ?? 0).CompareTo(compare.CreateRevision),
            Compare.Types.Target.Mod => (record?.ModRevision ?? 0).CompareTo(compare.ModRevision),
            Compare.Types.Target.Lease => ((long)(record?.Lease ?? 0)).CompareTo(compare.Lease),
            Compare.Types.Target.Value => record!.Value.AsSpan().SequenceCompareTo(compare.Value.Span),
            _ => 0,
        };
        return compare.Result switch
        {
            Compare.Types.Result.Equal => order == 0,
            Compare.Types.Result.NotEqual => order != 0,
            Compare.Types.Result.Greater => order > 0,
            Compare.Types.Result.Less => order < 0,
            _ => true,
        };
    }

    /// <summary>It must hold for every record of its range. Without a record, all numbers count as 0, and no comparison of values holds.</summary>
    private bool Holds(Compare compare)
    {
        var comparesValue = compare.Target == Compare.Types.Target.Value;
        bool? holds = null;
        keyspace.Visit(
            EtcdKeys.RangeOf(compare.Key.Span, compare.RangeEnd.Span), revision: 0, () => comparesValue, (_, record) => (holds = Holds(compare, record)).Value);
        return holds ?? (!comparesValue && Holds(compare, null));
    }

    /// <summary>Judges the comparisons, and lists the operations of the chosen branches with the places of their responses.</summary>
    private TxnResponse Choose(TxnRequest txn, List<(RequestOp, ResponseOp)> operations)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = txn.Compare.All(Holds) };
        foreach (var request in response.Succeeded ? txn.Success : txn.Failure)
        {
            var result = new ResponseOp();
            response.Responses.Add(result);
            if (request.RequestTxn is { } nested) result.ResponseTxn = Choose(nested, operations);
            else operations.Add((request, result));
        }

        return response;
    }

    private void RequireKey(PutRequest put)
    {
        if ((put.IgnoreValue || put.IgnoreLease) && keyspace.Find(EtcdKeys.RangeOf(put.Key.Span).Start, withValue: false) is null)
            throw EtcdException.KeyNotFound;
    }

    private RangeResponse Read(RangeRequest range)
    {
        var response = new RangeRead(range, Keyspace.MaxResponseBytes - _responseBytes).Run(keyspace);
        foreach (var record in response.Kvs) Return(record);
        response.Header = NextHeader();
        return response;
    }

    private PutResponse Write(PutRequest put)
    {
        var key = EtcdKeys.RangeOf(put.Key.Span).Start;
        var before = keyspace.Find(key, withValue: put.PrevKv || put.IgnoreValue);
        if (before is null && (put.IgnoreValue || put.IgnoreLease)) throw EtcdException.KeyNotFound;
        var (value, lease) = (put.IgnoreValue ? before!.Value! : put.Value.ToByteArray(), put.IgnoreLease ? before!.Lease : (ulong)put.Lease);
        var record = new HistoryRecord(default, before?.CreateRevision ?? OwnRevision, OwnRevision, (before?.Version ?? 0) + 1, lease, value);
        Add(new WriteOperation(WriteKind.Put, key, value) { Lease = lease }, record);
        return new PutResponse { Header = NextHeader(), PrevKv = put.PrevKv && before is not null ? Return(KeyValues.Of(key.Span, before)) : null };
    }

    private void Add(in WriteOperation write, HistoryRecord? record)
    {
        _writtenBytes += write.Key.Length + write.Value.Length;
        if (Writes.Count == Limits.BatchOperations || _writtenBytes > Limits.BatchBytes) throw EtcdException.TooLarge;
        Writes.Add(write);
        keyspace.Write(write.Key, record);
    }

    private KeyValue Return(KeyValue record)
    {
        const int framingBytes = 5;
        _returned.Add(record);
        _responseBytes += record.CalculateSize() + framingBytes;
        return _responseBytes <= Keyspace.MaxResponseBytes ? record : throw EtcdException.ResponseTooLarge;
    }

    private ResponseHeader NextHeader()
    {
        _headers.Add(new ResponseHeader { Revision = Writes.Count > 0 ? OwnRevision : OwnRevision - 1 });
        return _headers[^1];
    }
}
