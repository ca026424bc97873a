using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// Reads a range of keys, one page at a time: a page assigns every partition to one replica; every node merges its partitions; this node merges the
/// nodes. Answered by a <see cref="ScanReply"/>.
/// </summary>
/// <param name="scan">If the request comes from another node, its cursor names the partitions that this node is to read.</param>
internal readonly ref struct ScanKeys(ScanRequest scan) : IRequest<ScanKeys>
{
    private readonly ScanRequest _scan = scan;

    public static FrameType Type => FrameType.Scan;

    public static RequestKind? Kind => RequestKind.Scan;

    public static ScanKeys Of(ReadOnlySpan<byte> body) => new(ScanRequest.Decode(body));

    void IRequest<ScanKeys>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (_scan.Check() is { } fault) coordinator.Refuse<ScanKeys>(context, fault);
        else if (context.By == Identity.Node)
            ScanShare.Start(coordinator, context, _scan, PartitionSet.Read(_scan.Cursor.Span, coordinator.ThisNode.Topology.PartitionCount));
        else if (ScanCursor.TryResume(_scan, out var start)) GatheredPage.Start(coordinator, context, _scan, ScanRange.Of(_scan, start));
        else coordinator.Refuse<ScanKeys>(context,
            new RequestFault(KvError.InvalidRequest, "the cursor does not belong to this scan: keep its options, or start again without it"));
    }
}
