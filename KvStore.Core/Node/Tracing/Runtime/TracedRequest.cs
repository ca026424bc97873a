using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Timelines;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Tracing.Runtime;

/// <summary>A client's request that has ended, for the slow-request log and for traces. It has nothing of keys or values.</summary>
/// <param name="IsMajority">Whether it is a strong write or a quorum read.</param>
/// <param name="Partition">Null if it has read several.</param>
internal sealed record TracedRequest(
    RequestKind Kind, bool IsMajority, PartitionId? Partition, KvError Error, Author? Author, ClientAddress Client, TraceContext Trace, RequestTimes Times)
{
    public bool IsWrite => Kind is RequestKind.Put or RequestKind.Delete or RequestKind.Batch;

    /// <summary>Such as "put" or "multiget".</summary>
    public string Operation => Kind.ToString().ToLowerInvariant();

    /// <summary>"strong", "fast" or "quorum". Null for other reads.</summary>
    public string? Consistency => IsWrite ? IsMajority ? "strong" : "fast" : IsMajority ? "quorum" : null;

    public IReadOnlyList<TimelineStep> Steps { get; init; } = [];

    /// <summary>Returns the name of a node in a step.</summary>
    public Func<ushort, string> NameOf { get; init; } = _ => "";
}
