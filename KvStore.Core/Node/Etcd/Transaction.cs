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
internal sealed class Transaction(Keyspace keyspace, LeaseCalls leases, RangeCounts? counts)
{
    /// <summary>The keys that one call deletes. Each replica holds their tombstones and their history row in memory.</summary>
    public const int MaxDeletedKeys = 100_000;

    /// <summary>The size of these keys together.</summary>
    private const int MaxDeletedBytes = 32 << 20;

    /// <summary>A larger range enters the log as one operation, which a worker must plan on each replica.</summary>
    private const int MaxListedKeys = 7;

    private readonly List<KeyValue> _returned = [];
    private readonly List<ResponseHeader> _headers = [];
    private long _responseBytes;
    private long _writtenBytes;
    private (int Keys, long Bytes) _deleted;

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
            if (request.RequestRange is { } range) result.ResponseRange = Read(range, RangePart.Whole, out _);
            else if (request.RequestPut is { } put) result.ResponsePut = Write(put);
            else result.ResponseDeleteRange = Run(request.RequestDeleteRange);
        }

        return response;
    }

    /// <summary>A later part ignores a Compact call since the first, for as long as the rows are there.</summary>
    public RangeResponse Run(RangeRequest range, RangePart part, out RangeRest? rest)
    {
        if (part != RangePart.Later || range.Revision > keyspace.History.Revision) keyspace.Require(range);
        return Read(range, part, out rest);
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
        var range = EtcdKeys.RangeOf(delete.Key.Span, delete.RangeEnd.Span);
        var mayBeOneOperation = keyspace.History.IsAtLevel3 && !Writes.Exists(write => write.Kind == WriteKind.Put && range.Contains(write.Key.Span));
        keyspace.Visit(range, revision: 0, () => delete.PrevKv, (in record) =>
        {
            _deleted = (_deleted.Keys + 1, _deleted.Bytes + record.Key.Length);
            if (_deleted.Keys > MaxDeletedKeys || _deleted.Bytes > MaxDeletedBytes) throw EtcdException.TooLarge;
            response.Deleted++;

            // One operation needs only the first key and the last.
            if (mayBeOneOperation && keys.Count > MaxListedKeys) keys[^1] = record.Key.ToArray();
            else keys.Add(record.Key.ToArray());
            if (delete.PrevKv) response.PrevKvs.Add(Return(record.ToKeyValue()));
            return true;
        });
        if (mayBeOneOperation && keys.Count > MaxListedKeys)
        {
            Add(new WriteOperation(WriteOperationView.DeleteRange, keys[0], keys[^1]), null);
            keyspace.Delete(range);
        }
        else
        {
            if (keys.Count > Limits.BatchOperations && !keyspace.History.IsAtLevel3)
                throw EtcdException.AwaitsConversion;
            foreach (var key in keys) Add(new WriteOperation(WriteKind.Delete, key), null);
        }

        response.Header = NextHeader();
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

    private static bool Holds(Compare compare, in RecordView record)
    {
        var order = compare.Target switch
        {
            Compare.Types.Target.Version => record.Revisions.Version.CompareTo(compare.Version),
            Compare.Types.Target.Create => record.Revisions.Create.CompareTo(compare.CreateRevision),
            Compare.Types.Target.Mod => record.Revisions.Mod.CompareTo(compare.ModRevision),
            Compare.Types.Target.Lease => record.Lease.CompareTo(compare.Lease),
            Compare.Types.Target.Value => record.Value.SequenceCompareTo(compare.Value.Span),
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
            EtcdKeys.RangeOf(compare.Key.Span, compare.RangeEnd.Span), revision: 0, () => comparesValue, (in record) => (holds = Holds(compare, record)).Value);
        return holds ?? (!comparesValue && Holds(compare, default));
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

    private RangeResponse Read(RangeRequest range, RangePart part, out RangeRest? rest)
    {
        var read = new RangeRead(range, Keyspace.MaxResponseBytes - _responseBytes, part);
        var response = read.Run(keyspace, counts);
        rest = read.Rest;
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
