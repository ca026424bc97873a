using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>
/// An etcd call as a pure function from a pinned state to a plain batch and a response. It runs only at the primary, and may run twice. So etcd's rules are
/// no part of the log's format, and a fault in them fails one request instead of every replica.
/// </summary>
internal static class EtcdEvaluator
{
    /// <summary>Returns the result of a call that depends on no stored state, or null.</summary>
    public static CallResult? WithoutState(EtcdCall call) => call.Put is { PrevKv: false, IgnoreValue: false, IgnoreLease: false, Lease: 0 } put
        ? new CallResult(static header => new PutResponse { Header = header })
        {
            Writes = [new WriteOperation(WriteKind.Put, EtcdKeys.RangeOf(put.Key.Span).Start, put.Value.Memory)],
        }
        : null;

    /// <param name="call">It has passed <see cref="EtcdValidation"/>.</param>
    /// <exception cref="EtcdException">The call fails, and has no effect.</exception>
    public static CallResult Run(EtcdCall call, EtcdHistoryView history, CallInputs inputs)
    {
        var leases = new LeaseCalls(history, call, inputs.TokenNamed);
        var transaction = new Transaction(new Keyspace(history, inputs.Check), leases, inputs.Counts);
        return call.RequestCase switch
        {
            EtcdCall.RequestOneofCase.Range => Range(transaction, call),
            EtcdCall.RequestOneofCase.Put => ResultOf(transaction, transaction.Run(call.Put), static (response, header) => response.Header = header),
            EtcdCall.RequestOneofCase.DeleteRange =>
                ResultOf(transaction, transaction.Run(call.DeleteRange), static (response, header) => response.Header = header),
            EtcdCall.RequestOneofCase.Txn => ResultOf(transaction, transaction.Run(call.Txn), static (response, header) => response.Header = header),
            EtcdCall.RequestOneofCase.Compact => Compact(call.Compact.Revision, history),
            EtcdCall.RequestOneofCase.LeaseGrant => leases.Grant(call.LeaseGrant),
            EtcdCall.RequestOneofCase.LeaseRevoke => leases.Revoke(call.LeaseRevoke.ID),
            EtcdCall.RequestOneofCase.LeaseKeepAlive => leases.KeepAlive(call.LeaseKeepAlive.ID),
            EtcdCall.RequestOneofCase.LeaseTimeToLive => leases.TimeToLive(call.LeaseTimeToLive, inputs.LeaseRemainingMs),
            EtcdCall.RequestOneofCase.LeaseLeases => leases.List(inputs.Check),
            EtcdCall.RequestOneofCase.Status => new CallResult(header => new StatusResponse(inputs.Status!) { Header = header }),
            _ => history.Revision > 0 ? new CallResult(Empty) : Enable(history, inputs.FirstRevision),
        };
    }

    private static CallResult ResultOf<T>(Transaction transaction, T response, Action<T, ResponseHeader> setHeader)
        where T : IMessage => new(header =>
        {
            if (transaction.Writes.Count > 0) transaction.SetRevision(header.Revision);
            setHeader(response, header);
            return response;
        })
        {
            Writes = [.. transaction.Writes],
        };

    /// <summary>A later part has only records, because the listener appends it to the first.</summary>
    private static CallResult Range(Transaction transaction, EtcdCall call)
    {
        var response = transaction.Run(call.Range, call.Part, out var rest);
        return ResultOf(transaction, response, (range, header) => range.Header = call.Part == RangePart.Later ? null : header) with { Rest = rest };
    }

    private static CallResult Enable(EtcdHistoryView history, long revision)
    {
        var row = new ByteBuffer();
        EtcdHistoryRow.First.Encode(row);
        var state = RevisionState.At(revision, history.Index);
        if (revision > EtcdHistoryRow.FirstRevision) return SystemPut(EtcdHistoryRow.NewestKey, state.Encode());
        var first = SystemPut(EtcdHistoryRow.NewestKey, (state with { Revision = EtcdHistoryRow.FirstRevision, Floor = 0 }).Encode());
        var key = EtcdHistoryRow.KeyOf(EtcdHistoryRow.FirstRevision);
        return first with { Writes = [.. first.Writes, new WriteOperation(WriteKind.Put, key, row.Written.ToArray())] };
    }

    /// <summary>The primary drops the rows a little later, when running watches have read them.</summary>
    private static CallResult Compact(long revision, EtcdHistoryView history)
    {
        if (revision > history.Revision) throw EtcdException.FutureRevision;
        if (revision == 0 && history.Compacted == 0) return new CallResult(Empty);
        if (revision <= history.Compacted) throw EtcdException.Compacted;
        return SystemPut(EtcdHistoryRow.CompactedKey, EtcdHistoryRow.CompactedAt(revision));
    }

    private static CallResult SystemPut(byte[] key, byte[] value) => new(Empty) { Writes = [new WriteOperation(WriteKind.Put, key, value)], IsSystem = true };

    private static EmptyResponse Empty(ResponseHeader header) => new() { Header = header };
}

/// <summary>What a call needs of the primary, beside its state.</summary>
/// <param name="Check">See <see cref="Keyspace"/>.</param>
/// <param name="LeaseRemainingMs">Only for LeaseTimeToLive.</param>
/// <param name="Status">Only for Status.</param>
internal readonly record struct CallInputs(Action<long> Check, long? LeaseRemainingMs = null, StatusResponse? Status = null)
{
    public RangeCounts? Counts { get; init; }

    /// <summary>Finds the owner of a lease. Only a caller with prefixes needs it.</summary>
    public Func<string, AccessToken?>? TokenNamed { get; init; }

    /// <summary>Where a new history begins, if that is above 1.</summary>
    public long FirstRevision { get; init; }
}
