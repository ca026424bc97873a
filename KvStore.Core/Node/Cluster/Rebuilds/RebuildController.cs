using System.Collections.Concurrent;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Rebuilds;

/// <summary>
/// Gives the <see cref="DeadNodePolicy"/> its inputs, and publishes what it will do next. Whether the disks have space
/// shows only when a change is placed, which takes too long for the heartbeat thread. So this remembers the refusals.
/// </summary>
internal sealed class RebuildController(NodeContext context, Heartbeats heartbeats, HealthReporter health)
{
    private const long RetryRefusedNs = 10 * NodeServices.SecondNs;
    private const int CompactAgainSeconds = 600;
    private const int FlushSeconds = 3;

    /// <summary>An outage is long if it lasts for this fraction of the timeout.</summary>
    private const int LongOutageDivisor = 10;

    private readonly DowntimeTracker _downtimes = new();

    /// <summary>The refused rebuild or return of each member that still waits for it. Any thread.</summary>
    private readonly ConcurrentDictionary<string, Refusal> _refused = new(StringComparer.Ordinal);

    private Dictionary<NodeId, ulong> _away = [];
    private int _refusedSeconds;

    /// <summary>Every node calls this once a second, because it may be the next one to decide.</summary>
    public void Observe(bool decides)
    {
        var peers = heartbeats.Peers.ToList();
        var down = peers.Where(peer => !peer.Alive && !peers.Exists(other => other.Alive && other.SeesAlive(peer.Id)))
            .Select(peer => peer.Id).ToList();
        var topology = context.Topology;
        _away = _downtimes.Update(
            down, DeadNodePolicy.IsOutage(topology, down), context.Options.DeadNodeTimeoutMs / LongOutageDivisor,
            context.NowNs / 1_000_000);
        foreach (var (name, refusal) in _refused)
        {
            var waits = topology.Members.Any(member => member.Name == name
                && member.Absence.IsAbsent == refusal.IsReturn && down.Contains(member.Id) != refusal.IsReturn);
            if (!waits || !decides || topology.IsPaused) _refused.TryRemove(name, out _);
        }

        if (!decides) health.RebuildNotes = [];
        CompactWhileRefused();
    }

    /// <summary>Returns the next change, or null.</summary>
    public ChangeRequest? Next(Topology topology, ClusterView view)
    {
        var timeoutMs = (ulong)context.Options.DeadNodeTimeoutMs;
        view = view with { HealthyMs = topology.Members.ToDictionary(member => member.Id, HealthyMsOf) };
        health.RebuildNotes =
        [
            .. DeadNodePolicy.Notes(topology, view, _away, timeoutMs).Select(note =>
                _refused.TryGetValue(topology.NameOf(new NodeId(note.Node)), out var refusal)
                    ? note with { Text = refusal.Note, IsRefused = true }
                    : note),
        ];
        var change = DeadNodePolicy.Next(topology, view, _away, timeoutMs);

        // When another member becomes ready, a refused one is retried at once: together they get smaller shares.
        if (change is ChangeRequest.Return back && back.Nodes.All(WaitsForRetry))
            change = DeadNodePolicy.Next(topology, view with { HealthyMs = new Dictionary<NodeId, ulong>() }, _away, timeoutMs);
        return change is ChangeRequest.Rebuild rebuild && rebuild.Nodes.All(WaitsForRetry) ? null : change;
    }

    /// <summary>Remembers that a rebuild or a return was refused for a lack of space. Any thread.</summary>
    public void OnDiskFull(ChangeRequest change, string reason)
    {
        if (change is ChangeRequest.Rebuild rebuild)
        {
            var note = $"No automatic rebuild begins, because {reason}. Free some space there. "
                + "To begin anyway: 'sudo kvctl cluster rebuild'.";
            Refuse(rebuild.Nodes, isReturn: false, note);
        }
        else if (change is ChangeRequest.Return back)
        {
            var note = $"Its return is refused, because {reason}. Free some space there, or give it a larger disk. "
                + "To copy as much as fits: 'sudo kvctl cluster rebalance'.";
            Refuse(back.Nodes, isReturn: true, note);
        }
    }

    private void Refuse(IReadOnlyList<string> names, bool isReturn, string note)
    {
        var refusal = new Refusal(isReturn, note, context.NowNs + RetryRefusedNs);
        foreach (var name in names) _refused[name] = refusal;
    }

    /// <summary>
    /// The size of a partition includes overwritten records, so a share may only seem too large. Memtables and level 0
    /// can have many times the live data. All nodes merge them, so that the next attempt sees the real sizes.
    /// </summary>
    private void CompactWhileRefused()
    {
        var isRefused = health.Health?.Members.Any(member => member.IsReturnRefused) == true;
        _refusedSeconds = isRefused ? (_refusedSeconds + 1) % CompactAgainSeconds : 0;
        if (_refusedSeconds == 1) context.Storage().RequestFlush();
        if (_refusedSeconds == 1 + FlushSeconds) context.Storage().ReclaimDeadData();
    }

    private bool WaitsForRetry(string name) => _refused.TryGetValue(name, out var refusal) && context.NowNs < refusal.RetryNs;

    private ulong HealthyMsOf(ClusterMember member)
    {
        if (!heartbeats.ConditionOf(member.Id).MayHoldReplicas()) return 0;
        var ns = member.Id == context.Self ? heartbeats.UpNs
            : heartbeats.Find(member.Id) is { Alive: true } peer ? context.NowNs - peer.MayHoldReplicasSinceNs
            : 0;
        return (ulong)Math.Max(0, ns / 1_000_000);
    }

    private sealed record Refusal(bool IsReturn, string Note, long RetryNs);
}
