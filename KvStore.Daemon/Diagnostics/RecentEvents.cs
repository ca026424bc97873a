using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// Derives events from successive views of the cluster's health, and keeps the newest. A restart forgets them, except for operations, which the topology
/// records. Any thread.
/// </summary>
internal sealed class RecentEvents
{
    public const int Capacity = 50;

    /// <summary>A failover or a repair takes several seconds. What follows its first part within this time belongs to the same event.</summary>
    private const long SeriesMs = 15_000;

    private readonly Lock _gate = new();
    private readonly List<ClusterEvent> _events = [];
    private readonly Dictionary<ushort, (HealthState State, ulong BootId)> _members = [];

    /// <summary>The last known primary of each partition, also while it has none.</summary>
    private readonly Dictionary<int, ushort> _primaries = [];
    private readonly Dictionary<(ClusterEventKind Kind, string Node), (ClusterEvent Event, long Count)> _series = [];
    private IReadOnlyList<ClusterOperation> _operations = [];
    private long _installedSnapshots;

    public void Note(ClusterHealth cluster, long nowMs)
    {
        lock (_gate)
        {
            _operations = cluster.Topology.Operations;
            foreach (var member in cluster.Members) NoteMember(member, nowMs);
            NoteElections(cluster, nowMs);
        }
    }

    /// <summary>The members do not exchange this count, so the page shows only the copies of the node that serves it.</summary>
    /// <param name="installedSnapshots">The Raft snapshots that this node has installed since its store was opened.</param>
    public void NoteCopies(string node, long installedSnapshots, long nowMs)
    {
        lock (_gate)
        {
            var copied = installedSnapshots - _installedSnapshots;
            if (copied > 0) Extend(ClusterEventKind.Repair, node, copied, nowMs, count => $"copied {Counted(count, "replica")} from a peer");
            _installedSnapshots = installedSnapshots;
        }
    }

    /// <summary>Returns the events, newest first.</summary>
    /// <param name="others">Further events to sort in, oldest first.</param>
    public IReadOnlyList<ClusterEvent> Read(params IEnumerable<ClusterEvent> others)
    {
        lock (_gate)
        {
            var all = _operations.SelectMany(EventsOf).Concat(_events).Concat(others);
            return [.. all.Reverse().OrderByDescending(entry => entry.AtMs).Take(Capacity)];
        }
    }

    private static IEnumerable<ClusterEvent> EventsOf(ClusterOperation operation)
    {
        yield return new((long)operation.StartedMs, ClusterEventKind.Operation, $"{operation.Title}: started");
        if (operation.IsOpen) yield break;
        var result = operation.Result == OperationResult.Done ? "finished" : "cancelled";
        yield return new((long)operation.EndedMs, ClusterEventKind.Operation, $"{operation.Title}: {result}");
    }

    private static string Counted(long count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";

    private void NoteMember(MemberHealth member, long nowMs)
    {
        var (node, name) = (member.Member.Node, member.Member.Name);
        var state = member.IsWell ? HealthState.Up : member.State;
        var before = _members.GetValueOrDefault(node, (State: HealthState.Up, BootId: 0UL));
        var bootId = member.Status?.BootId ?? before.BootId;
        _members[node] = (state, bootId);
        if (before.BootId != 0 && bootId != before.BootId) Add(new(nowMs, ClusterEventKind.Node, $"{name} has restarted"));
        if (state == before.State || state == HealthState.Starting) return;
        if (before.State == HealthState.Damaged && state < HealthState.Damaged)
            Add(new(nowMs, ClusterEventKind.Repair, $"{name} has no corrupt replicas left"));
        else if (state == HealthState.Up)
            Add(new(nowMs, ClusterEventKind.Node, $"{name} is up"));
        else
            Add(new(nowMs, state == HealthState.Damaged ? ClusterEventKind.Repair : ClusterEventKind.Node, $"{name} {member.Findings[0].What}"));
    }

    private void NoteElections(ClusterHealth cluster, long nowMs)
    {
        var won = new Dictionary<ushort, int>();
        for (var partition = 0; partition < cluster.Topology.PartitionCount; partition++)
        {
            var primary = cluster.PrimaryOf(partition);
            if (primary == 0) continue;
            if (_primaries.GetValueOrDefault(partition, primary) != primary) won[primary] = won.GetValueOrDefault(primary) + 1;
            _primaries[partition] = primary;
        }

        foreach (var member in cluster.Topology.Members.Where(member => won.ContainsKey(member.Node)))
            Extend(ClusterEventKind.Election, member.Name, won[member.Node], nowMs, count => $"became the primary of {Counted(count, "partition")}");
    }

    private void Extend(ClusterEventKind kind, string node, long count, long nowMs, Func<long, string> describe)
    {
        var index = _series.TryGetValue((kind, node), out var series) && nowMs - series.Event.AtMs < SeriesMs ? _events.IndexOf(series.Event) : -1;
        var (atMs, total) = index < 0 ? (nowMs, count) : (series.Event.AtMs, series.Count + count);
        var entry = new ClusterEvent(atMs, kind, $"{node} {describe(total)}");
        _series[(kind, node)] = (entry, total);
        if (index < 0) Add(entry);
        else _events[index] = entry;
    }

    private void Add(ClusterEvent entry)
    {
        _events.Add(entry);
        if (_events.Count > Capacity) _events.RemoveAt(0);
    }
}
