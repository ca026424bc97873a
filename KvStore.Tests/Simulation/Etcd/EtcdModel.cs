using System.Collections.Immutable;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using static KvStore.Core.Node.Etcd.Messages.Compare.Types;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>What a call gives if it runs alone at a revision.</summary>
/// <param name="Response">Null after an error.</param>
/// <param name="UsesLease">Whether it has needed its lease to exist.</param>
internal sealed record ModelResult(IMessage? Response, string? Error, List<RowChange> Changes, bool UsesLease);

/// <summary>One call by etcd's rules, without the product's code. It knows only the options that <see cref="EtcdClients"/> use.</summary>
internal sealed class EtcdModel
{
    public const string LeaseNotFound = "etcdserver: requested lease not found";

    private const string KeyNotFound = "etcdserver: key not found";
    private const string Compacted = "etcdserver: mvcc: required revision has been compacted";
    private const string Future = "etcdserver: mvcc: required revision is a future revision";

    private readonly SerialOrder _order;
    private readonly long _revision;
    private readonly long _compacted;
    private readonly bool _hasLease;
    private readonly List<RowChange> _changes = [];
    private ImmutableSortedDictionary<string, KeyValue> _records;
    private bool _usesLease;
    private string? _error;

    private EtcdModel(SerialOrder order, long revision, long compacted, bool hasLease) =>
        (_order, _revision, _compacted, _hasLease, _records) = (order, revision, compacted, hasLease, order.StateAt(revision));

    private ResponseHeader Header => new() { Revision = _changes.Count > 0 ? _revision + 1 : _revision };

    /// <param name="hasLease">Whether the call's lease exists. The rows do not tell, so <see cref="EtcdLeaseCheck"/> judges the assumption.</param>
    public static ModelResult Run(EtcdCall call, SerialOrder order, long revision, long compacted = 0, bool hasLease = true)
    {
        var model = new EtcdModel(order, revision, compacted, hasLease);
        var response = (model._error = model.ErrorOf(call)) is null ? model.Respond(call) : null;
        return model._error is null ? new ModelResult(response, null, model._changes, model._usesLease) : new ModelResult(null, model._error, [], false);
    }

    private static List<KeyValue> Within(ImmutableSortedDictionary<string, KeyValue> records, ByteString key, ByteString end) =>
    [
        .. records.Values.Where(record => end.IsEmpty
            ? record.Key == key
            : record.Key.Span.SequenceCompareTo(key.Span) >= 0 && (end.Span is [0] || record.Key.Span.SequenceCompareTo(end.Span) < 0)),
    ];

    private static bool Holds(Compare compare, KeyValue record)
    {
        var sign = Math.Sign(compare.Target switch
        {
            Target.Version => record.Version - compare.Version,
            Target.Create => record.CreateRevision - compare.CreateRevision,
            Target.Mod => record.ModRevision - compare.ModRevision,
            Target.Lease => record.Lease - compare.Lease,
            _ => record.Value.Span.SequenceCompareTo(compare.Value.Span),
        });
        return compare.Result switch { Result.Equal => sign == 0, Result.Greater => sign > 0, Result.Less => sign < 0, _ => sign != 0 };
    }

    /// <summary>Nested comparisons, too, judge the state before the call.</summary>
    private bool Succeeds(TxnRequest txn) => txn.Compare.All(compare => Within(_order.StateAt(_revision), compare.Key, compare.RangeEnd) switch
    {
        [] => compare.Target != Target.Value && Holds(compare, new KeyValue()),
        var records => records.TrueForAll(record => Holds(compare, record)),
    });

    private IEnumerable<RequestOp> Chosen(TxnRequest txn) =>
        (Succeeds(txn) ? txn.Success : txn.Failure).SelectMany(operation => operation.RequestTxn is { } nested ? Chosen(nested) : [operation]);

    private string? ErrorOf(EtcdCall call)
    {
        if (call.Compact is { Revision: var revision }) return revision > _revision ? Future : revision <= _compacted ? Compacted : null;
        _usesLease = (call.LeaseRevoke ?? call.LeaseKeepAlive ?? (object?)call.LeaseGrant ?? call.LeaseTimeToLive) is not null;
        if (call.LeaseRevoke is not null) return _hasLease ? null : LeaseNotFound;
        List<RequestOp> operations = call.Txn is { } txn ? [.. Chosen(txn)] : [new() { RequestPut = call.Put }, new() { RequestRange = call.Range }];
        foreach (var put in operations.Select(operation => operation.RequestPut).OfType<PutRequest>())
        {
            if ((put.IgnoreValue || put.IgnoreLease) && !_records.ContainsKey(put.Key.ToStringUtf8())) return KeyNotFound;
            _usesLease |= put.Lease != 0;
            if (_usesLease && !_hasLease) return LeaseNotFound;
        }

        var past = operations.Select(operation => operation.RequestRange?.Revision ?? 0).FirstOrDefault(at => at > _revision || (at > 0 && at < _compacted));
        return past == 0 ? null : past > _revision ? Future : Compacted;
    }

    private IMessage Respond(EtcdCall call) => call switch
    {
        { Range: { } range } => Range(range),
        { Put: { } put } => Put(put),
        { DeleteRange: { } delete } => Delete(delete),
        { Txn: { } txn } => Txn(txn, isNested: false),
        { LeaseGrant: { } grant } => new LeaseResponse { Header = Header, ID = grant.ID, TTL = grant.TTL },
        { LeaseKeepAlive: { } lease } => new LeaseResponse { Header = Header, ID = lease.ID },
        { LeaseTimeToLive: { } lease } => new LeaseTimeToLiveResponse { Header = Header, ID = lease.ID, Keys = { KeysOf(lease.ID).Select(one => one.Key) } },
        { LeaseRevoke: { } lease } => Revoke(lease.ID),
        _ => new EmptyResponse { Header = Header },
    };

    private List<KeyValue> KeysOf(long lease) => [.. _records.Values.Where(record => record.Lease == lease)];

    private EmptyResponse Revoke(long lease)
    {
        foreach (var record in KeysOf(lease)) Remove(record, byLease: true);
        return new EmptyResponse { Header = Header };
    }

    private TxnResponse Txn(TxnRequest txn, bool isNested)
    {
        var response = new TxnResponse { Succeeded = Succeeds(txn) };
        response.Responses.AddRange((response.Succeeded ? txn.Success : txn.Failure).Select(operation => operation switch
        {
            { RequestRange: { } range } => new ResponseOp { ResponseRange = Range(range) },
            { RequestPut: { } put } => new ResponseOp { ResponsePut = Put(put) },
            { RequestDeleteRange: { } delete } => new ResponseOp { ResponseDeleteRange = Delete(delete) },
            _ => new ResponseOp { ResponseTxn = Txn(operation.RequestTxn, isNested: true) },
        }));
        response.Header = isNested ? new ResponseHeader() : Header;
        return response;
    }

    private RangeResponse Range(RangeRequest range)
    {
        var found = Within(range.Revision > 0 ? _order.StateAt(range.Revision) : _records, range.Key, range.RangeEnd);
        var count = found.Count;
        if (range.MaxCreateRevision > 0) found.RemoveAll(record => record.CreateRevision > range.MaxCreateRevision);
        if (range.SortTarget == SortTarget.Create)
            found = [.. found.OrderBy(record => range.SortOrder == SortOrder.Descend ? -record.CreateRevision : record.CreateRevision)];
        var shown = range.CountOnly ? 0 : range.Limit > 0 ? (int)range.Limit : found.Count;
        return new RangeResponse
        {
            Header = Header,
            Kvs = { found.Take(shown).Select(record => range.KeysOnly ? new KeyValue(record) { Value = ByteString.Empty } : record) },
            Count = count,
            More = !range.CountOnly && found.Count > shown,
        };
    }

    private PutResponse Put(PutRequest put)
    {
        var before = _records.GetValueOrDefault(put.Key.ToStringUtf8());
        if (put.IgnoreValue && before is null) _error = KeyNotFound; // The call itself has deleted it.
        var record = new KeyValue
        {
            Key = put.Key,
            CreateRevision = before?.CreateRevision ?? _revision + 1,
            ModRevision = _revision + 1,
            Version = (before?.Version ?? 0) + 1,
            Value = put.IgnoreValue ? before?.Value ?? ByteString.Empty : put.Value,
            Lease = put.IgnoreLease ? before!.Lease : put.Lease,
        };
        _records = _records.SetItem(put.Key.ToStringUtf8(), record);
        _changes.Add(new RowChange(record, before, ByLease: false));
        return new PutResponse { Header = Header, PrevKv = put.PrevKv ? before : null };
    }

    private DeleteRangeResponse Delete(DeleteRangeRequest delete)
    {
        var found = Within(_records, delete.Key, delete.RangeEnd);
        foreach (var record in found) Remove(record, byLease: false);
        return new DeleteRangeResponse { Header = Header, Deleted = found.Count, PrevKvs = { delete.PrevKv ? found : [] } };
    }

    private void Remove(KeyValue record, bool byLease)
    {
        _records = _records.Remove(record.Key.ToStringUtf8());
        _changes.Add(new RowChange(new KeyValue { Key = record.Key, ModRevision = _revision + 1 }, record, byLease));
    }
}
