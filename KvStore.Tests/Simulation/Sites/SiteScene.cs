using KvStore.Core.Health;
using KvStore.Core.Node;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Ring;
using Shouldly;

namespace KvStore.Tests.Simulation.Sites;

/// <summary>A simulated cluster in zones, with a short timeout for rebuilds, and a key in every partition.</summary>
internal sealed class SiteScene : IDisposable
{
    public const long Second = 1_000_000_000;
    public const int TimeoutMs = 3_000;

    private int _round;

    /// <param name="zones">One letter for each node, or a hyphen for a node without a zone.</param>
    public SiteScene(string zones, ulong seed = 1, string[]? preferred = null, NodeOptions? options = null)
    {
        Cluster = new SimCluster(seed, options ?? SimCluster.SmallOptions with { DeadNodeTimeoutMs = TimeoutMs });
        ClusterMember[] members = [.. zones.Select((zone, i) => SimCluster.Member(i + 1) with { Zone = zone == '-' ? "" : $"{zone}" })];
        var first = Topology.Form(1, 16, members, Layout.None with { PreferredZones = [.. preferred ?? []] }, isSecured: false, FeatureLevel.Newest);
        foreach (var member in members) Cluster.Join(member.Id.Value, first);
        Keys = [.. first.Partitions.Select(partition => Enumerable.Range(0, 999).Select(i => $"k{i}").First(key => Cluster.PartitionOf(key) == partition))];
        Cluster.Led();
        WriteAll();
    }

    public SimCluster Cluster { get; }

    /// <summary>One for each partition.</summary>
    public string[] Keys { get; }

    public Topology Topology => Cluster.Topology;

    public int AnyNode => Cluster.Running.MaxBy(node => node.Topology.Version)!.Self.Value;

    public string Absent => string.Join(' ', Topology.Members.Where(member => member.Absence.IsAbsent).Select(member => member.Id.Value));

    public IEnumerable<string> Notes => Cluster.Running.SelectMany(node => node.Report().RebuildNotes).Select(note => note.Text).Distinct();

    /// <summary>The value that the keys got last.</summary>
    public string Value => $"{_round}";

    public void Dispose() => Cluster.Dispose();

    public void Await(Func<bool> condition, int seconds = 60) =>
        Cluster.World.RunUntil(condition, seconds * Second).ShouldBeTrue(Cluster.Told);

    public void Pass(int seconds) => Cluster.World.RunFor(seconds * Second);

    public ChangeReply Change(ChangeRequest change) => ChangeReply.Decode(Cluster.BodyOf(Cluster.SendChange(AnyNode, change)));

    /// <summary>Gives every key a new value by a strong write.</summary>
    public void WriteAll()
    {
        _round++;
        foreach (var key in Keys) Cluster.BodyOf(Cluster.Put(AnyNode, key, Value, timeoutMs: 10_000));
    }

    public string? ValueOf(string key) => Cluster.Await(Cluster.Get(AnyNode, key)).Value;

    public KvNode? PrimaryOf(PartitionId partition) =>
        Cluster.Running.Where(node => node.StatusOf(partition)?.Read().Role == RaftRole.Leader).MaxBy(node => node.StatusOf(partition)!.Configuration.Index);

    /// <summary>Returns false if every partition still has a majority.</summary>
    public bool TryForceRecovery(int[] lost)
    {
        try
        {
            return lost.Length > 0 && Cluster.ForceRecovery(lost) is not null;
        }
        catch (KvException refusal) when (refusal.Message.Contains("no forced recovery is needed", StringComparison.Ordinal))
        {
            return false;
        }
    }

    public void AwaitRebuildOf(string absent) => Await(() => Absent == absent && Topology.Operations.All(operation => !operation.IsOpen));

    /// <summary>Waits until no member is absent, and every partition is led by its preferred node. Then checks the placement.</summary>
    public void AwaitBalance(int seconds = 120)
    {
        Await(() => Absent == "" && Cluster.Running.All(node => IsCalm(node.Health)), seconds);
        Await(Cluster.IsSettled);
        PlacementRules.Check(Topology);

        bool IsCalm(ClusterHealth? health) => health is { Level: HealthLevel.Healthy, Mentioned: [] } && health.Topology.Version == Topology.Version
            && health.Topology.Operations.All(operation => !operation.IsOpen);
    }
}
