using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Tests.Node;

/// <summary>A node context with almost all parts missing, for tests of a single part.</summary>
internal static class BareNode
{
    public static NodeContext With(ClusterTime? clock = null, IScheduler? scheduler = null) => new()
    {
        Self = new NodeId(1),
        Topology = null!,
        Clock = clock!,
        Hlc = null!,
        Scheduler = scheduler!,
        ColdReads = null!,
        LargeEntries = null!,
        ClientReads = null!,
        LargeReads = null!,
        Scans = null!,
        LongScans = null!,
        LongWork = null!,
        Changes = null!,
        LogReads = null!,
        Transport = null!,
        Fragments = null!,
        ForwardedMemory = new FairShares(NodeContext.MaxForwardedBytes),
        Counters = new NodeCounters(),
        Options = NodeOptions.Default,
        Log = null!,
        Observer = null!,
        Storage = null!,
    };
}
