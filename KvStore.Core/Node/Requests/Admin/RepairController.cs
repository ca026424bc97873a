using System.Collections.Concurrent;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>
/// Gives the <see cref="DeadNodePolicy"/> its inputs, and publishes what it will do next. Whether the disks have space
/// shows only when a change is placed, which takes too long for the heartbeat thread. So this remembers the refusals.
/// </summary>
internal sealed class RepairController(Coordinator coordinator, HealthReporter health)
{
    private const long RetryRefusedNs = 30 * NodeServices.SecondNs;

    private readonly DowntimeTracker _downtimes = new();

    /// <summary>Why the repair or the return of a member was refused, and when it is tried again. Any thread.</summary>
    private readonly ConcurrentDictionary<string, (string Note, long UntilNs)> _refused = new(StringComparer.Ordinal);

    private Dictionary<NodeId, ulong> _away = [];

    private NodeContext Context => coordinator.ThisNode;

    /// <summary>Every node calls this once a second, because it may be the next one to decide.</summary>
    public void Observe(bool decides)
    {
        var peers = coordinator.Heartbeats.Peers.ToList();
        var contacts = peers.Select(peer => (peer.Id, peer.Alive || peers.Exists(other => other.Alive && other.SeesAlive(peer.Id))));
        _away = _downtimes.Update(contacts, Context.NowNs);
        foreach (var (name, refusal) in _refused)
            if (Context.NowNs >= refusal.UntilNs) _refused.TryRemove(name, out _);
        if (!decides) health.RepairNotes = [];
    }

    /// <summary>Returns the next change, or null.</summary>
    public ChangeRequest? Next(Topology topology, ClusterView view)
    {
        var timeoutMs = (ulong)Context.DeadNodeTimeoutMs;
        view = view with { HealthyMs = topology.Members.ToDictionary(member => member.Id, HealthyMsOf) };
        health.RepairNotes =
        [
            .. DeadNodePolicy.Notes(topology, view, _away, timeoutMs).Select(note =>
                _refused.TryGetValue(topology.NameOf(new NodeId(note.Node)), out var refusal) ? note with { Text = refusal.Note } : note),
        ];
        var change = DeadNodePolicy.Next(topology, view, _away, timeoutMs);
        return change is ChangeRequest.Repair repair && repair.Nodes.All(_refused.ContainsKey) ? null : change;
    }

    /// <summary>Returns the receiver for the answer to a change. Null if the change is neither a repair nor a return.</summary>
    public IReplySink? SinkFor(ChangeRequest change) => change switch
    {
        ChangeRequest.Repair repair => new RefusalSink(this, repair.Nodes, "No automatic repair begins"),
        ChangeRequest.Return back => new RefusalSink(this, back.Nodes, "It does not take its share back"),
        _ => null,
    };

    private ulong HealthyMsOf(ClusterMember member)
    {
        var heartbeats = coordinator.Heartbeats;
        if (heartbeats.ConditionOf(member.Id) != NodeCondition.None || _refused.ContainsKey(member.Name)) return 0;
        var ns = member.Id == Context.Self ? heartbeats.UpNs : heartbeats.Find(member.Id) is { Alive: true } peer ? Context.NowNs - peer.HealthySinceNs : 0;
        return (ulong)Math.Max(0, ns / 1_000_000);
    }

    private sealed class RefusalSink(RepairController owner, IReadOnlyList<string> names, string outcome) : IReplySink
    {
        public void Reply(ulong requestId, in Answer answer)
        {
            if (answer.Type != FrameType.Error || answer.Error is not { Code: KvError.DiskFull } error) return;
            foreach (var name in names)
                owner._refused[name] = ($"{outcome}, because {error.Message}. Free some space there.", owner.Context.NowNs + RetryRefusedNs);
        }
    }
}
