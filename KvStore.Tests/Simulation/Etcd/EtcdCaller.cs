using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Submits requests to a node as its etcd listener would, and records how they end. It repeats none.</summary>
internal sealed class EtcdCaller(SimLink link, ObservedEtcdCalls history)
{
    public SimLink Link => link;

    public long TimeoutMs { get; init; } = 5_000;

    private long NowNs => link.Cluster.World.NowNs;

    /// <param name="lease">See <see cref="SeenCall.Lease"/>.</param>
    public SeenCall Call(int node, EtcdCall call, long lease = 0, Action<SeenCall>? ended = null)
    {
        var seen = Begin(call, lease, native: null);
        seen.ShownByNode = history.Shown.GetValueOrDefault(node);
        link.Send(node, EtcdValidation.Of(call).MayWrite ? FrameType.EtcdWrite : FrameType.EtcdRead, call.WriteTo, TimeoutMs, (body, failure) =>
        {
            (seen.CompletedNs, seen.Failure) = (NowNs, failure);
            if (body is not null) Take(seen, body);
            history.OnShown(node, seen.Revision);
            ended?.Invoke(seen);
        });
        return seen;
    }

    /// <summary>Sends puts and deletes of single keys in kvd's own protocol.</summary>
    public SeenCall Write(int node, WriteMode mode, params RequestOp[] operations)
    {
        var seen = Begin(new EtcdCall { Txn = new TxnRequest { Success = { operations } } }, lease: 0, mode);
        var batch = Array.ConvertAll(operations, operation => operation.RequestPut is { } put
            ? new WriteOperation(WriteKind.Put, EtcdKeys.RangeOf(put.Key.Span).Start, put.Value.Memory)
            : new WriteOperation(WriteKind.Delete, EtcdKeys.RangeOf(operation.RequestDeleteRange.Key.Span).Start));
        link.Send(node, FrameType.Write, body => WriteRequest.Encode(body, mode, batch), TimeoutMs, (body, failure) =>
            (seen.CompletedNs, seen.Failure, seen.Written) = (NowNs, failure, body is null ? null : WriteReply.DecodeAtomic(body).Revision));
        return seen;
    }

    /// <param name="ended">Gets null after a failure.</param>
    public void Read(int node, HistoryRequest request, Action<HistoryReply?>? ended = null)
    {
        var (invokedNs, before) = (NowNs, history.Known);
        link.Send(node, FrameType.History, request.Encode, request.WaitMs + TimeoutMs, (body, _) =>
        {
            var reply = body is null ? null : HistoryReply.Decode(body);
            if (reply is not null)
            {
                history.Pages.Add(new SeenPage(request, reply, invokedNs, NowNs, before));
                history.Learn(reply.Current, reply.Compacted);
                history.OnShown(node, reply.Current);
            }

            ended?.Invoke(reply);
        });
    }

    private static MessageParser ParserOf(EtcdCall call) => call.RequestCase switch
    {
        EtcdCall.RequestOneofCase.Range => RangeResponse.Parser,
        EtcdCall.RequestOneofCase.Put => PutResponse.Parser,
        EtcdCall.RequestOneofCase.DeleteRange => DeleteRangeResponse.Parser,
        EtcdCall.RequestOneofCase.Txn => TxnResponse.Parser,
        EtcdCall.RequestOneofCase.LeaseGrant or EtcdCall.RequestOneofCase.LeaseKeepAlive => LeaseResponse.Parser,
        EtcdCall.RequestOneofCase.LeaseTimeToLive => LeaseTimeToLiveResponse.Parser,
        _ => EmptyResponse.Parser,
    };

    private SeenCall Begin(EtcdCall call, long lease, WriteMode? native)
    {
        history.Calls.Add(new SeenCall(history.Calls.Count, call, lease, native, NowNs, history.Known));
        return history.Calls[^1];
    }

    private void Take(SeenCall seen, byte[] body)
    {
        try
        {
            seen.Response = ParserOf(seen.Call).ParseFrom(CallReply.Decode(body).Span);
            var header = (ResponseHeader)seen.Response.Descriptor.FindFieldByName("header").Accessor.GetValue(seen.Response);
            (seen.Revision, header.RaftTerm) = (header.Revision, 0);
            history.Learn(seen.Revision, seen.Call.Compact?.Revision ?? 0);
        }
        catch (EtcdException failure)
        {
            seen.Error = failure.Message;
        }
    }
}
