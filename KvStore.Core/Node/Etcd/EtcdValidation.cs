using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>Keys that a call names, in any of its branches.</summary>
internal readonly record struct KeyAccess(KeyRange Keys, bool Writes);

/// <summary>Checks what a call may not be, whatever is stored, and lists the keys that it names.</summary>
internal sealed class EtcdValidation
{
    public const int MaxRequestBytes = Limits.EtcdRequestBytes;

    /// <summary>etcd's default for --max-txn-ops. A nested transaction has what its parents leave over.</summary>
    private const int MaxOperations = 128;

    private EtcdValidation()
    {
    }

    public List<KeyAccess> Accesses { get; } = [];

    /// <summary>The keys on whose records the result depends: all but those that the call only overwrites.</summary>
    internal List<KeyRange> Reads { get; } = [];

    /// <summary>The ranges that it reads at a stated revision.</summary>
    internal IReadOnlyList<(KeyRange Keys, long Revision)> PastReads { get; private set; } = [];

    /// <summary>Whether all its operations are ranges that allow an old state.</summary>
    internal bool IsSerializable { get; private set; }

    /// <summary>Whether the call may add an entry to the log.</summary>
    public bool MayWrite { get; private set; }

    /// <summary>Whether the response may have records, so that it may be large.</summary>
    internal bool ReturnsRecords { get; private set; }

    /// <summary>The comparisons and operations of a transaction, those of nested ones included.</summary>
    public int Operations { get; private set; }

    /// <exception cref="EtcdException">The call is invalid.</exception>
    public static EtcdValidation Of(EtcdCall call)
    {
        var check = new EtcdValidation();
        switch (call.RequestCase)
        {
            case EtcdCall.RequestOneofCase.Range: check.Add(call.Range); break;
            case EtcdCall.RequestOneofCase.Put: check.Add(call.Put); break;
            case EtcdCall.RequestOneofCase.DeleteRange: check.Add(call.DeleteRange); break;
            case EtcdCall.RequestOneofCase.Txn:
                check.Add(call.Txn, MaxOperations);
                WritesOf(call.Txn.Success);
                WritesOf(call.Txn.Failure);
                break;
            case EtcdCall.RequestOneofCase.Compact:
                check.Accesses.Add(new KeyAccess(EtcdKeys.All, Writes: true));
                check.Reads.Add(EtcdKeys.All);
                break;
            case EtcdCall.RequestOneofCase.LeaseGrant when call.LeaseGrant.TTL > WriteOperationView.LongestEtcdLeaseMs / 1000:
                throw EtcdException.Of(GrpcCode.OutOfRange, "too large lease TTL");
            case EtcdCall.RequestOneofCase.LeaseGrant when call.LeaseGrant.ID == 0:
            case EtcdCall.RequestOneofCase.None:
                throw new EtcdException(GrpcCode.InvalidArgument, "kvd: the call is incomplete");
        }

        check.MayWrite = check.Accesses.Exists(access => access.Writes) || call.RequestCase is EtcdCall.RequestOneofCase.Enable
            or EtcdCall.RequestOneofCase.LeaseGrant or EtcdCall.RequestOneofCase.LeaseRevoke or EtcdCall.RequestOneofCase.LeaseKeepAlive;
        check.IsSerializable = check is { MayWrite: false, ReturnsRecords: true } && (call.Txn is { } txn
            ? txn.Success.Concat(txn.Failure).All(operation => operation.RequestRange is { Serializable: true })
            : call.Range is { Serializable: true });
        return check;
    }

    /// <summary>
    /// Returns what a branch may put and delete, and refuses one that may write a key twice. The two branches of a nested transaction exclude each other.
    /// </summary>
    private static (HashSet<ByteString> Puts, List<KeyRange> Deletes) WritesOf(IList<RequestOp> branch)
    {
        var puts = new HashSet<ByteString>();
        var deletes = new List<KeyRange>();
        foreach (var operation in branch)
        {
            // etcd does not notice a put behind the start of an open range.
            if (operation.RequestDeleteRange is { RangeEnd.Span: not [0] } delete)
                deletes.Add(delete.RangeEnd.IsEmpty ? KeyRange.OfKey(delete.Key.Span) : new KeyRange(delete.Key.Memory, delete.RangeEnd.Memory));
        }

        foreach (var nested in branch.Select(operation => operation.RequestTxn).OfType<TxnRequest>())
        {
            var (success, failure) = (WritesOf(nested.Success), WritesOf(nested.Failure));
            foreach (var key in success.Puts.Union(failure.Puts)) Put(key);
            deletes.AddRange([.. success.Deletes, .. failure.Deletes]);
        }

        foreach (var operation in branch)
            if (operation.RequestPut is { } put) Put(put.Key);
        return (puts, deletes);

        void Put(ByteString key)
        {
            if (!puts.Add(key) || deletes.Exists(range => range.Contains(key.Span))) throw EtcdException.DuplicateKey;
        }
    }

    private void Add(TxnRequest txn, int allowed)
    {
        var count = Math.Max(txn.Compare.Count, Math.Max(txn.Success.Count, txn.Failure.Count));
        Operations += txn.Compare.Count + txn.Success.Count + txn.Failure.Count;
        if (count > allowed || Operations > TxnSize.MaxOperations) throw EtcdException.TooManyOperations;
        foreach (var compare in txn.Compare) Add(compare.Key, compare.RangeEnd, writes: false);
        foreach (var operation in txn.Success.Concat(txn.Failure))
        {
            if (operation.RequestRange is { } range) Add(range);
            else if (operation.RequestPut is { } put) Add(put);
            else if (operation.RequestDeleteRange is { } delete) Add(delete);
            else Add(operation.RequestTxn ?? throw EtcdException.KeyNotFound, allowed - count);
        }
    }

    private void Add(DeleteRangeRequest delete)
    {
        ReturnsRecords |= delete.PrevKv;
        Add(delete.Key, delete.RangeEnd, writes: true);
    }

    private void Add(RangeRequest range)
    {
        ReturnsRecords = true;
        Add(range.Key, range.RangeEnd, writes: false);
        if (range.Revision > 0) PastReads = [.. PastReads, (Accesses[^1].Keys, range.Revision)];
        if ((uint)range.SortOrder > (uint)SortOrder.Descend || (uint)range.SortTarget > (uint)SortTarget.Value)
            throw EtcdException.Invalid("invalid sort option");
    }

    private void Add(PutRequest put)
    {
        ReturnsRecords |= put.PrevKv;
        Add(put.Key, ByteString.Empty, writes: true, reads: put.PrevKv || put.IgnoreValue || put.IgnoreLease);
        if (put.IgnoreValue && !put.Value.IsEmpty) throw EtcdException.Invalid("value is provided");
        if (put.IgnoreLease && put.Lease != 0) throw EtcdException.Invalid("lease is provided");
        if (put.Key.Length > Limits.KeyBytes - EtcdKeys.Prefix.Length)
            throw new EtcdException(GrpcCode.InvalidArgument, $"kvd: a key has at most {Limits.KeyBytes - EtcdKeys.Prefix.Length} bytes");
    }

    private void Add(ByteString key, ByteString end, bool writes, bool reads = true)
    {
        Accesses.Add(new KeyAccess(!key.IsEmpty ? EtcdKeys.RangeOf(key.Span, end.Span) : throw EtcdException.EmptyKey, writes));
        if (reads) Reads.Add(Accesses[^1].Keys);
    }
}
