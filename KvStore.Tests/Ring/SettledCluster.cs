using KvStore.Core.Ring;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Ring;

/// <summary>A topology whose moves take no time, for tests of the pure functions that change it.</summary>
internal sealed class SettledCluster(Topology topology)
{
    public const ulong TimeoutMs = 300_000;

    /// <summary>Since when each member has been down, or up.</summary>
    private readonly Dictionary<string, (bool IsUp, ulong SinceMs)> _states = [];

    public Topology Topology { get; private set; } = topology;

    public ulong NowMs { get; private set; } = 1_000_000_000;

    public Func<ClusterView, ClusterView> Adjust { get; set; } = view => view;

    public ClusterView View => Adjust(new ClusterView
    {
        NowMs = NowMs,
        Down = [.. Away.Keys],
        Empty = [.. Topology.Members.Select(member => member.Id).Except(Away.Keys)],
        TombstoneMs = 7 * 24 * 3_600_000,
        HealthyMs = Topology.Members.Where(member => StateOf(member).IsUp).ToDictionary(member => member.Id, AgeOf),
    });

    public ChangeRequest? Next => DeadNodePolicy.Next(Topology, View, Away, TimeoutMs);

    public string Absent => string.Join(' ', Topology.Members.Where(member => member.Absence.IsAbsent).Select(member => member.Name));

    private Dictionary<KvStore.Core.Primitives.NodeId, ulong> Away =>
        Topology.Members.Where(member => !StateOf(member).IsUp).ToDictionary(member => member.Id, AgeOf);

    /// <param name="zones">One letter for each node, or a hyphen for a node without a zone.</param>
    public static SettledCluster Of(string zones, int partitions = 128, FeatureLevel? level = null) => new(Topology.Form(
        1, partitions, [.. zones.Select((zone, i) => Clusters.Member(i + 1, zone == '-' ? "" : $"{zone}"))], level: level));

    public static NewMember Node(string name, string zone = "") => new(name, $"{name}:7400", (ulong)name.GetHashCode(StringComparison.Ordinal)) { Zone = zone };

    public ClusterMember this[string name] => Topology.Members.Single(member => member.Name == name);

    public int ReplicasOn(string name) => Topology.Wanted.ReplicasOn(this[name].Id);

    public string NoteOn(string name) =>
        DeadNodePolicy.Notes(Topology, View, Away, TimeoutMs).SingleOrDefault(note => note.Node == this[name].Id.Value).Text;

    public void Stop(params string[] names) => Array.ForEach(names, name => _states[name] = (false, NowMs));

    public void Start(params string[] names) => Array.ForEach(names, name => _states[name] = (true, NowMs));

    /// <summary>Makes a change, and leaves its operation open. The topology goes through its codec.</summary>
    public ChangeReply Begin(ChangeRequest request)
    {
        var (before, view) = (Topology, View);
        var result = Change.Apply(before, request, view);
        if (result.Topology != before) Topology = Topology.Decode(result.Topology.Encode());
        return result.Reply(before, view, moveRate: 1 << 20);
    }

    public ChangeReply Apply(ChangeRequest request)
    {
        var reply = Begin(request);
        Begin(new ChangeRequest.Finish());
        return reply;
    }

    /// <summary>Lets time pass, and makes the changes that the cluster would then make by itself.</summary>
    public void Pass(ulong ms)
    {
        NowMs += ms;
        while (Next is { } change) Apply(change);
    }

    private (bool IsUp, ulong SinceMs) StateOf(ClusterMember member) => _states.GetValueOrDefault(member.Name, (true, 0UL));

    private ulong AgeOf(ClusterMember member) => NowMs - StateOf(member).SinceMs;
}
