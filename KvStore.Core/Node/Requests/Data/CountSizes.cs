using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>Counts a part of the records of a partition by folder. Answered by a <see cref="SizesReply"/>.</summary>
internal readonly ref struct CountSizes(SizesRequest request) : IRequest<CountSizes>
{
    /// <summary>A part takes a thread for a millisecond or two.</summary>
    private const int MaxVisitedRecords = 5_000;

    private const int RowBytes = 64;

    private readonly SizesRequest _request = request;

    public static FrameType Type => FrameType.Sizes;

    public static RequestKind? Kind => null;

    public static CountSizes Of(ReadOnlySpan<byte> body) => new(SizesRequest.Decode(body));

    void IRequest<CountSizes>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (!coordinator.HasPartition<CountSizes>(_request.Partition, context)) return;
        using var rental = SpareBuffers.Rent(out var body);
        _request.Encode(body);
        coordinator.Route(new RoutedCount(coordinator, context, body.Written, _request));
    }

    private sealed class RoutedCount(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, SizesRequest request)
        : ConfirmedRequest(coordinator, context, FrameType.Sizes, body, new PartitionId(request.Partition))
    {
        protected override ReadConsistency Consistency => ReadConsistency.Default;

        protected override void OnConfirmed() => ReadOnWorker(() =>
        {
            var reply = Count();

            // A closed store looks empty.
            if (Coordinator.IsStopping) EndWithError(KvError.ShuttingDown, Failure.IsStopping);
            else Send(FrameType.SizesReply, reply.Encode);
        });

        private SizesReply Count()
        {
            var node = Coordinator.ThisNode;
            var prefix = request.Prefix.Span;
            var start = request.Cursor.Span.SequenceCompareTo(prefix) > 0 ? request.Cursor.Span : prefix;
            using var scan = Coordinator.Reads.OpenScan(Partition, start, ScanRange.SuccessorOf(prefix), showsOverlay: true);
            var (direct, folders, largest) = (new SizeRow([], 0, 0, 0), new List<SizeRow>(), new LargestRows(SizesReply.MaxLargest));
            var (freeBytes, nowMs) = (SizesReply.AllPartsBytes / node.Topology.PartitionCount, node.Clock.ExpiryNowMs(scan.LogTime));
            for (var visited = 0; scan.MoveNext(); visited++)
            {
                var key = scan.Key;
                if (visited == MaxVisitedRecords || folders.Count == SizesReply.MaxFolders || freeBytes < 0)
                    return new SizesReply(key.ToArray(), direct, folders, largest.ToArray());
                if (scan.Info.IsDead(nowMs)) continue;
                var record = new SizeRow([], 1, key.Length, scan.ValueBytes);
                if (largest.Takes(record.Bytes)) largest.Add(record with { Name = key.ToArray() });
                var nameBytes = key[prefix.Length..].IndexOf(request.Separator);
                var folder = nameBytes < 0 ? [] : key[..(prefix.Length + nameBytes + request.Separator.Length)];
                if (folder.IsEmpty) direct = direct.Plus(record);
                else if (folders is [.., var last] && folder.SequenceEqual(last.Name)) folders[^1] = last.Plus(record);
                else
                {
                    folders.Add(record with { Name = folder.ToArray() });
                    freeBytes -= RowBytes + folder.Length;
                }
            }

            return new SizesReply(default, direct, folders, largest.ToArray());
        }
    }
}
