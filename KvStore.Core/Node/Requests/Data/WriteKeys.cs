using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>Puts and deletes: one operation, an atomic batch, or a batch whose parts may end differently. Answered by a <see cref="WriteReply"/>.</summary>
internal readonly ref struct WriteKeys(WriteRequestView view) : IRequest<WriteKeys>
{
    private readonly WriteRequestView _view = view;

    public static FrameType Type => FrameType.Write;

    public static RequestKind? Kind => RequestKind.Put;

    public static WriteKeys Of(ReadOnlySpan<byte> body) => new(WriteRequestView.Decode(body));

    /// <summary>For callers that have the operations in another form. The buffer gets them in the form that logs and other nodes use.</summary>
    public static WriteKeys Of(ByteBuffer buffer, WriteMode mode, ReadOnlySpan<WriteOperation> operations, bool perPartition = false)
    {
        buffer.Clear();
        WriteRequest.Encode(buffer, mode, operations, perPartition);
        return Of(buffer.Written);
    }

    void IRequest<WriteKeys>.Run(Coordinator coordinator, in RequestContext context)
    {
        if ((_view.Check() ?? CheckLevel(coordinator) ?? CheckHere(coordinator)) is { } fault)
            coordinator.Refuse<WriteKeys>(context, fault);
        else if (MustShed(context)) Shed(coordinator, context);
        else if (_view.PerPartition && _view.Count > 1) GatheredBatch.Start(coordinator, context, _view);
        else coordinator.Route(new RoutedWrite(coordinator, context, coordinator.ThisNode.Topology.PartitionOf(_view.First.Key), _view));
    }

    private static void Shed(Coordinator coordinator, in RequestContext context)
    {
        var message = coordinator.NoteRefusal(OverloadCause.ConnectionBacklog, RequestKind.Put);
        context.Reply(ErrorReply.Refusal(KvError.Overloaded, message, isWrite: true));
    }

    /// <summary>Renewals and lock releases pass, because they may share their connection with a bulk load.</summary>
    private bool MustShed(in RequestContext context) =>
        context.IsExcess && _view.First.Kind is not (WriteKind.Renew or WriteKind.Revoke);

    /// <summary>A replica of an older release would halt at an operation that it does not know.</summary>
    private RequestFault? CheckLevel(Coordinator coordinator)
    {
        if (coordinator.ThisNode.Topology.Level.Number >= FeatureLevel.ExpiryChanges) return null;
        foreach (var operation in _view)
        {
            if (operation.Kind != WriteKind.Expire && !operation.KeepsTtl) continue;
            return RequestFault.Invalid(
                Transition.LevelRefusal(FeatureLevel.ExpiryChanges, "writes that change or keep an expiry"));
        }

        return null;
    }

    /// <summary>Checks what depends on the cluster: the idempotency id's expiry, and the batch's partitions.</summary>
    private RequestFault? CheckHere(Coordinator coordinator)
    {
        if (_view.RequestId.Length > 0 && EndsTooLate(IdempotencyId.EndOf(_view.RequestId), coordinator))
            return new RequestFault(KvError.InvalidRequest,
                "the idempotency id expires more than a day from now: the cluster would have to remember it until then");
        if (_view.PerPartition || _view.Count == 1) return null;
        var topology = coordinator.ThisNode.Topology;
        var partition = topology.PartitionOf(_view.First.Key);
        var position = 0;
        foreach (var operation in _view)
        {
            if (topology.PartitionOf(operation.Key) != partition)
                return new RequestFault(KvError.InvalidRequest,
                    $"{CrossPartitionBatch.Message(_view.First.Key, operation.Key)}, or ask for an outcome per partition", position);
            position++;
        }

        return null;
    }

    /// <summary>This node's own time nearly always answers that, so the logs are rarely asked.</summary>
    private static bool EndsTooLate(ulong endMs, Coordinator coordinator) => endMs != IdempotencyId.NoExpiry
        && endMs > coordinator.ThisNode.TimeMs + IdempotencyId.LongestTakenMs && endMs > coordinator.TimeMs + IdempotencyId.LongestTakenMs;
}
