using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>The destination of a request.</summary>
/// <param name="Partition">Null means any node.</param>
/// <param name="ToPrimary">Whether the primary has to serve it. Otherwise any replica can.</param>
internal readonly record struct Target(ushort? Partition, bool ToPrimary)
{
    public static readonly Target AnyNode = new(null, false);
}

/// <summary>Picks the node for each attempt of a request, and keeps the topology up to date.</summary>
internal sealed class Router(KvClientOptions options, ChannelPool channels)
{
    private const int RefreshPauseMs = 500;
    private readonly NodeChannel[] _seeds = [.. options.Endpoints.Select(channels.Get)];
    private readonly Lock _gate = new();
    private RoutingTable? _table;
    private Task? _refreshing;
    private long _refreshedMs;
    private uint _spread;

    /// <summary>Null in coordinator-only mode and before there is a cluster.</summary>
    public RoutingTable? Table => Volatile.Read(ref _table);

    /// <summary>The endpoints the client was given.</summary>
    public IReadOnlyList<NodeChannel> Seeds => _seeds;

    /// <summary>Whether the cluster has retired the key of the client's connection string. No retry can help then.</summary>
    public bool IsLockedOut => (Table?.All ?? _seeds) is var members
        && members.Count(member => member.HasRetiredKey) * 2 > members.Length && !members.Any(member => member.HasOpenConnection);

    /// <summary>Fetches the topology. The client sets it once.</summary>
    public Func<Task<TopologyReply>>? Fetch { get; set; }

    /// <summary>Returns the partition of a key, or null without a topology.</summary>
    public ushort? PartitionOf(ReadOnlySpan<byte> key) => Table is { } table ? KeyPartition.Of(key, table.Topology.PartitionCount) : null;

    public void Install(TopologyReply topology)
    {
        lock (_gate)
        {
            // After a mistaken forced recovery, the split-off node has a much greater version, which is not a newer one.
            if (_table is { Topology: var old } && old.ClusterId == topology.ClusterId && old.Version > topology.Version
                && !TopologyReply.AreParted(old.Version, topology.Version)) return;
            var table = new RoutingTable(topology, channels);
            if (_table is { } before) table.TakeLeadersOf(before);
            Volatile.Write(ref _table, table);
        }
    }

    /// <summary>Learns from the node that served a request: it is the primary or, if it is no replica at all, the topology is stale.</summary>
    public void LearnServer(ushort partition, ushort node, bool isPrimary)
    {
        if (Table is not { } table || partition >= table.Topology.PartitionCount) return;
        if (isPrimary) table.LearnLeader(partition, node);
        if (!table.Topology.ReplicasOf(partition).Contains(node)) Refresh();
    }

    /// <summary>Refreshes the topology if a node has announced a newer version. 0 = the node has none.</summary>
    /// <returns>Whether the topology is still stale. The caller must then call again, because a refresh may be skipped or fail.</returns>
    public bool LearnTopology(ulong version)
    {
        if (options.CoordinatorOnly || version <= (Table?.Topology.Version ?? 0)) return false;
        Refresh();
        return true;
    }

    /// <summary>Asks for the topology again, in the background, at most twice a second.</summary>
    public void Refresh()
    {
        if (options.CoordinatorOnly || Fetch is not { } fetch) return;
        lock (_gate)
        {
            if (_refreshing is { IsCompleted: false } || Deadline.NowMs - _refreshedMs < RefreshPauseMs) return;
            _refreshedMs = Deadline.NowMs;
            _refreshing = RefreshAsync(fetch);
        }
    }

    /// <summary>Returns the node for the next attempt, or null if all are in back-off.</summary>
    /// <param name="avoid">The node at which the previous attempt failed. It is chosen only if there is no other.</param>
    public NodeChannel? Choose(in Target target, int attempt, NodeChannel? avoid)
    {
        // A cluster with fewer partitions may have replaced the one for which the target was computed.
        var chosen = Table is not { } table ? ConnectedSeed(avoid) ?? FirstUsable(_seeds, 0, avoid)
            : target.Partition is not { } partition || partition >= table.Topology.PartitionCount
                ? FirstUsable(table.All, (int)(Interlocked.Increment(ref _spread) % (uint)table.All.Length), avoid) ?? FirstUsable(_seeds, 0, avoid)
            : target.ToPrimary ? ChoosePrimary(table, partition, avoid)
            : ChooseReplica(table, partition, attempt, avoid);
        return chosen ?? (avoid is { IsUsable: true } ? avoid : null);
    }

    /// <summary>Returns the channel of a member if it is likely to answer, and otherwise that of any node.</summary>
    public NodeChannel? ChooseMember(ushort node) => Table?.ChannelOf(node) is { IsPreferable: true } member ? member : Choose(Target.AnyNode, 0, null);

    /// <summary>Returns a connection to any node, which can forward a request, or null.</summary>
    public NodeConnection? AnyOpenConnection() =>
        (Table?.All ?? []).Concat(_seeds).FirstOrDefault(channel => channel.HasOpenConnection && channel.IsPreferable)?.Ready();

    private NodeChannel? ChoosePrimary(RoutingTable table, ushort partition, NodeChannel? avoid)
    {
        if (table.ChannelOf(table.LeaderOf(partition)) is { IsPreferable: true } leader && leader != avoid) return leader;
        foreach (var node in table.Topology.ReplicasOf(partition))
        {
            if (table.ChannelOf(node) is { IsPreferable: true } replica && replica != avoid) return replica;
        }

        return FirstUsable(table.All, 0, avoid) ?? FirstUsable(_seeds, 0, avoid);
    }

    /// <summary>Returns a nearest replica. Equally near ones are spread over the partitions.</summary>
    private NodeChannel? ChooseReplica(RoutingTable table, ushort partition, int attempt, NodeChannel? avoid)
    {
        NodeChannel? best = null;
        var bestClass = int.MaxValue;
        var replicas = table.Topology.ReplicasOf(partition);
        for (var i = 0; i < replicas.Length; i++)
        {
            var node = replicas[(partition + attempt + i) % replicas.Length];
            if (table.ChannelOf(node) is not { IsPreferable: true } replica || replica == avoid) continue;
            var latencyClass = replica.LatencyClass;
            if (latencyClass >= bestClass) continue;
            best = replica;
            bestClass = latencyClass;
        }

        return best ?? FirstUsable(table.All, 0, avoid) ?? FirstUsable(_seeds, 0, avoid);
    }

    // Without a topology, the client sticks to the endpoint that answered. An earlier one that did not would cost each request a connect timeout.
    private NodeChannel? ConnectedSeed(NodeChannel? avoid) =>
        Array.Find(_seeds, seed => seed != avoid && seed.HasOpenConnection && seed.IsPreferable);

    private static NodeChannel? FirstUsable(NodeChannel[] from, int start, NodeChannel? avoid)
    {
        NodeChannel? second = null;
        for (var i = 0; i < from.Length; i++)
        {
            var channel = from[(start + i) % from.Length];
            if (channel == avoid) continue;
            if (channel.IsPreferable) return channel;
            if (channel.IsUsable) second ??= channel;
        }

        return second;
    }

    private async Task RefreshAsync(Func<Task<TopologyReply>> fetch)
    {
        try
        {
            Install(await fetch().ConfigureAwait(false));
        }
        catch (KvException)
        {
            // The old topology stays in use, and the next failed request refreshes it again.
        }
    }
}
