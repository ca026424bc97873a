using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// A batch over several partitions, whose parts may end differently: one atomic write for each partition. Every operation has the outcome of its partition's
/// part. All parts have the batch's idempotency id, which each partition remembers for itself.
/// </summary>
internal sealed class GatheredBatch : ScatterGather
{
    private readonly WriteMode _mode;
    private readonly WriteResult[] _results;
    private readonly List<Part> _parts;

    private GatheredBatch(Coordinator coordinator, in RequestContext context, in WriteRequestView view)
        : base(coordinator, context)
    {
        _mode = view.Mode;
        _results = new WriteResult[view.Count];
        _parts = Split(coordinator.ThisNode.Topology, view);
        Expect(_parts.Count);
    }

    protected override bool IsWrite => true;

    public static void Start(Coordinator coordinator, in RequestContext context, in WriteRequestView view)
    {
        var batch = new GatheredBatch(coordinator, context, view);
        using var rental = SpareBuffers.Rent(out var body);
        for (var i = 0; i < batch._parts.Count; i++)
        {
            var part = batch._parts[i];
            body.Clear();
            WriteRequest.EncodeHead(body, view.Mode, part.Places.Count, view.RequestId);
            body.Append(part.Operations.Written);
            SpareBuffers.Return(part.Operations);
            coordinator.Submit(WriteKeys.Of(body.Written), batch.ContextOf(i));
        }
    }

    protected override void Take(int position, in Answer answer)
    {
        var part = _parts[position];
        if (answer.TryRead(FrameType.WriteReply, WriteReply.Decode, out var results) && results.Length == part.Places.Count)
        {
            for (var i = 0; i < results.Length; i++) _results[part.Places[i]] = results[i];
            return;
        }

        var error = answer.Error;
        for (var i = 0; i < part.Places.Count; i++) _results[part.Places[i]] = Failed(part, error, i);
    }

    protected override void End()
    {
        using var rental = SpareBuffers.Rent(out var buffer);
        WriteReply.Encode(buffer, _mode, _results);
        Context.Reply(FrameType.WriteReply, buffer.Written);
    }

    private static List<Part> Split(Topology topology, in WriteRequestView view)
    {
        var parts = new Dictionary<PartitionId, Part>();
        var place = 0;
        foreach (var operation in view)
        {
            var partition = topology.PartitionOf(operation.Key);
            if (!parts.TryGetValue(partition, out var part)) parts.Add(partition, part = new Part(partition, SpareBuffers.Rent(), []));
            part.Operations.Append(operation.Encoded);
            part.Places.Add(place++);
        }

        return [.. parts.Values];
    }

    /// <summary>An answer that cannot be read says nothing of the write.</summary>
    private static WriteResult Failed(Part part, ErrorReply error, int operation) => new()
    {
        Outcome = error.Outcome == Outcome.None ? Outcome.Unknown : error.Outcome,
        Error = error.Code,
        Retryable = error.Retryable,
        Message = error.Operation is { } failed && failed != operation && failed < part.Places.Count
            ? $"operation {part.Places[failed]}, of the same partition, failed: {error.Message}"
            : error.Message,
        Missing = error.Missing,
        Partition = part.Partition.Value,
        FailedHere = error.Operation == operation,
        Revision = error.Operation == operation ? error.CurrentRevision ?? WireRevision.None : WireRevision.None,
    };

    /// <param name="Operations">The encoded operations of this part.</param>
    /// <param name="Places">Their positions in the batch.</param>
    private sealed record Part(PartitionId Partition, ByteBuffer Operations, List<int> Places);
}
