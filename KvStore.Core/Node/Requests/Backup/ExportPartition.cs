using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Backup;

/// <summary>Reads all records of a partition as of one moment, one part at a time. Answered by an <see cref="ExportReply"/>.</summary>
internal readonly ref struct ExportPartition(ExportRequest export) : IRequest<ExportPartition>
{
    private readonly ExportRequest _export = export;

    public static FrameType Type => FrameType.Export;

    public static RequestKind? Kind => null;

    public static ExportPartition Of(ReadOnlySpan<byte> body) => new(ExportRequest.Decode(body));

    void IRequest<ExportPartition>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (_export.Check() is { } fault)
        {
            coordinator.Refuse<ExportPartition>(context, fault);
            return;
        }

        if (!coordinator.HasPartition<ExportPartition>(_export.Partition, context)) return;
        var self = coordinator.ThisNode.Self;
        if (_export.Copy != 0 && _export.Node == self.Value)
        {
            coordinator.Exports.Continue(_export, context);
            return;
        }

        using var rental = SpareBuffers.Rent(out var body);
        _export.Encode(body);
        coordinator.Route(_export.Copy == 0
            ? new RoutedBeginning(coordinator, context, body.Written, new PartitionId(_export.Partition))
            : new RequestToNode(coordinator, context, FrameType.Export, body.Written, new NodeId(_export.Node), isReplaceable: false));
    }

    /// <summary>Begins at the leader.</summary>
    private sealed class RoutedBeginning(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, PartitionId partition)
        : ConfirmedRequest(coordinator, context, FrameType.Export, body, partition), IReplySink
    {
        public void Reply(ulong requestId, in Answer answer) => End(answer, answer.Type == FrameType.Error ? answer.Error.Code : KvError.None, Outcome.None);

        protected override void OnConfirmed() =>
            Coordinator.Exports.Begin(Partition, new RequestContext { Sink = this, Id = 0, DeadlineNs = DeadlineNs, Client = Client });
    }
}
