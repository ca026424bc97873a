using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>
/// The seed node collects the applications here, its own included. The cluster can begin when the planned number of nodes all reach each other.
/// Any thread. The time in milliseconds is handed in, from a clock that never runs back.
/// </summary>
internal sealed class BootstrapBarrier(BootstrapPlan plan)
{
    /// <summary>A node that has not asked for this long does not count any more.</summary>
    public const long TimeoutMs = 5_000;

    private readonly Lock _gate = new();

    /// <summary>In the order of their first arrival.</summary>
    private readonly List<(JoinApplication Arrival, long AtMs)> _there = [];

    private IEnumerable<JoinApplication> Chosen => _there.Take(plan.Size).Select(one => one.Arrival);

    /// <summary>Notes that a node is there, and tells it whom it has to reach.</summary>
    public JoinAnswer Admit(JoinApplication arrival, long nowMs)
    {
        lock (_gate)
        {
            _there.RemoveAll(one => nowMs - one.AtMs > TimeoutMs || (one.Arrival.Address == arrival.Address && one.Arrival.Incarnation != arrival.Incarnation));
            var at = _there.FindIndex(one => one.Arrival.Incarnation == arrival.Incarnation);
            if (at < 0) _there.Add((arrival, nowMs));
            else _there[at] = (arrival, nowMs);
            return new JoinAnswer
            {
                Size = plan.Size,
                Arrived = [.. _there.Select(one => new BootstrapCandidate(one.Arrival.Incarnation, one.Arrival.Name, one.Arrival.Address))],
                BlockedReason = Chosen.FirstOrDefault(one => one.BlockedReason.Length > 0)?.BlockedReason ?? ZoneFault() ?? "",
            };
        }
    }

    public bool Has(ulong incarnation)
    {
        lock (_gate) return _there.Exists(one => one.Arrival.Incarnation == incarnation);
    }

    /// <summary>The first cluster file. Null as long as the cluster has to wait.</summary>
    public ClusterFile? Begin()
    {
        lock (_gate)
        {
            // The nodes get their numbers in the order of cluster.members, or else in that of their arrival.
            var members = Chosen.OrderBy(one => one.Members.ToList().IndexOf(one.Address)).ToArray();
            if (members.Length < plan.Size || ZoneFault() is not null) return null;
            if (!Array.TrueForAll(members, one => members.All(other => other == one || one.Reached.Contains(other.Incarnation)))) return null;
            var layout = Layout.None with { PreferredZones = [.. plan.PreferredZones] };
            var topology = Topology.Form(
                plan.ClusterId, plan.Partitions, MembersOf(members), layout, plan.IsSecured, FeatureLevel.Newest, HistoryPolicy.Initial);
            return new ClusterFile(topology, plan.Secret);
        }
    }

    /// <summary>Says why the nodes do not fit the preferred zones. Null if they do, or if some are still missing.</summary>
    private string? ZoneFault() => _there.Count >= plan.Size && LayoutChange.FaultOf(plan.PreferredZones, MembersOf([.. Chosen])) is { } fault
        ? $"{fault}. Correct cluster.prefer_zone or node.zone, and restart kvd there"
        : null;

    /// <summary>Hosts may have the same name. Then the later ones get their number, too.</summary>
    private static ClusterMember[] MembersOf(JoinApplication[] all)
    {
        var members = new List<ClusterMember>();
        foreach (var arrival in all)
        {
            var (number, name) = (members.Count + 1, arrival.Name);
            while (members.Exists(member => member.Name == name)) name = $"{name}-{number}";
            var id = new NodeId((ushort)number);
            members.Add(new ClusterMember { Id = id, Name = name, Address = arrival.Address, Zone = arrival.Zone, Incarnation = arrival.Incarnation });
        }

        return [.. members];
    }
}
