using System.Collections.Immutable;
using KvStore.Core.Node;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// The counters of the nodes that have run in this process. A rejoin opens a new node that counts from 0, but a Prometheus counter must not fall, so the
/// metrics show the sum.
/// </summary>
internal sealed record NodeTotals
{
    public static readonly NodeTotals None = new();

    /// <summary>This total is kept apart, because it also counts corruption that prevented a node from opening.</summary>
    public long Corruptions { get; init; }

    private ImmutableArray<(NodeCounters Counters, StorageStatistics Storage)> Nodes { get; init; } = [];

    public static NodeTotals operator +(NodeTotals earlier, NodeTotals later) =>
        new() { Nodes = earlier.Nodes.AddRange(later.Nodes), Corruptions = earlier.Corruptions + later.Corruptions };

    public static NodeTotals Of(KvNode node) => Of(node.Counters, node.Storage.ReadStatistics());

    public static NodeTotals Of(NodeCounters counters, StorageStatistics storage) => new() { Nodes = [(counters, storage)], Corruptions = storage.Corruptions };

    public long Sum(Func<NodeCounters, long> read) => Nodes.Sum(node => read(node.Counters));

    public long SumOfStorage(Func<StorageStatistics, long> read) => Nodes.Sum(node => read(node.Storage));
}
