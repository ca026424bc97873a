using KvStore.Core.Node.Backup.Requests;
using KvStore.Core.Node.KeyHistories.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Requests.Backup;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Requests.Etcd;
using KvStore.Core.Node.Requests.Watch;
using KvStore.Core.Node.ServiceReports.Requests;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>A request in kvd's own protocol, of a client or of another node; the body is the caller's until the call returns.</summary>
internal readonly ref struct RequestFrame
{
    public required FrameType Type { get; init; }

    public required ReadOnlySpan<byte> Body { get; init; }

    public required RequestContext Context { get; init; }

    /// <summary>Hands the coordinator what the frame asks.</summary>
    public void SubmitTo(Coordinator coordinator)
    {
        switch (Type)
        {
            case FrameType.Get: Submit<GetKeys>(coordinator); break;
            case FrameType.Write: Submit<WriteKeys>(coordinator); break;
            case FrameType.Scan: Submit<ScanKeys>(coordinator); break;
            case FrameType.ReadIndexes: Submit<ReadIndexes>(coordinator); break;
            case FrameType.Changes: Submit<WatchKeys>(coordinator); break;
            case FrameType.History: Submit<ReadHistory>(coordinator); break;
            case FrameType.EtcdRead or FrameType.EtcdWrite: Submit<EtcdRequest>(coordinator); break;
            case FrameType.Export: Submit<ExportPartition>(coordinator); break;
            case FrameType.Cut: Submit<CutPartition>(coordinator); break;
            case FrameType.Conflicts: Submit<ListConflicts>(coordinator); break;
            case FrameType.Leases: Submit<ListLeases>(coordinator); break;
            case FrameType.KeyHistory: Submit<ReadKeyHistory>(coordinator); break;
            case FrameType.Sizes: Submit<CountSizes>(coordinator); break;
            case FrameType.Activity: SubmitOnWorker<ReportActivity>(coordinator); break;
            case FrameType.ServiceReport: Submit<AddServiceReport>(coordinator); break;
            case FrameType.Services: SubmitOnWorker<ListServices>(coordinator); break;
            case FrameType.PurgeHistory: Submit<PurgeHistory>(coordinator); break;
            case FrameType.EndConflict: Submit<DeleteConflict>(coordinator); break;
            case FrameType.Topology: SubmitOnWorker<DescribeTopology>(coordinator); break;
            case FrameType.Explain: Submit<ExplainKey>(coordinator); break;
            case FrameType.Repair: SubmitOnWorker<RepairPartitions>(coordinator); break;
            case FrameType.Floors: SubmitOnWorker<ExplainGcHorizons>(coordinator); break;
            case FrameType.Times: Submit<TraceRequest>(coordinator); break;
            case FrameType.Drain: SubmitOnWorker<DrainNode>(coordinator); break;
            case FrameType.ChangeTopology: Submit<ChangeTopology>(coordinator); break;
            default: Context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, $"this node answers no frame of type {(byte)Type}", isWrite: false)); break;
        }
    }

    /// <summary>Runs the request on another thread, because it visits all partitions, and this thread must not block.</summary>
    private void SubmitOnWorker<TRequest>(Coordinator coordinator)
        where TRequest : IRequest<TRequest>, allows ref struct
    {
        var (type, body, context) = (Type, Body.ToArray(), Context);
        if (!coordinator.ThisNode.LongWork.TryPost(context.Client, body.Length, () =>
            new RequestFrame { Type = type, Body = body, Context = context }.Submit<TRequest>(coordinator)))
            coordinator.Refuse<TRequest>(context, new RequestFault(KvError.Overloaded, Failure.TooMuchWaits));
    }

    private void Submit<TRequest>(Coordinator coordinator)
        where TRequest : IRequest<TRequest>, allows ref struct
    {
        TRequest request;
        try
        {
            request = TRequest.Of(Body);
        }
        catch (WireException malformed)
        {
            coordinator.Refuse<TRequest>(Context, Failure.Of(malformed));
            return;
        }

        coordinator.Submit(request, Context);
    }
}
