using KvStore.Daemon.Membership.Lifecycle;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the daemon's bootstrap, rejoin and retirement. They also prove that the simulation runs that code.</summary>
internal static class MembershipBugs
{
    private const string Lifecycle = "KvStore.Daemon/Membership/Lifecycle";
    private const string StaticBootstrap = "KvStore.Daemon/Membership/Joining/StaticBootstrap.cs";

    private static readonly PlantedEdit s_majorityIsEnough = new(StaticBootstrap, "wanted.Members.Count", "Math.Max(3, (wanted.Members.Count / 2) + 1)");

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("joined-in-memory-only", "a node writes its cluster file before it takes part",
            new PlantedEdit($"{Lifecycle}/MembershipFiles.cs", "cluster.Write(_files, _path);\n        _platform.MarkAsOriginal();", "")),
        new("old-wal-not-sent", "the cluster gets the fast writes in a previous member's WAL",
            new PlantedEdit($"{Lifecycle}/OldWalHandoff.cs", "await SendAsync(writes, topology, cluster);\n            if (writes.Count > 0) return 0;", ""))
        {
            Story = "A_rejoin_keeps_the_fast_writes",
        },
        new("bootstrap-without-silent-nodes", "a bootstrap needs every listed node, so one configuration never makes two clusters",
            s_majorityIsEnough, new PlantedEdit(StaticBootstrap, "silent.Count > 0", "silent.Count * 2 > _members.Count"))
        {
            Story = "StaticBootstrapTests.Empty_nodes_never_outvote",
        },
        new("empty-nodes-outvote-data", "no empty cluster takes the place of one that has data on a listed node",
            s_majorityIsEnough, new PlantedEdit(StaticBootstrap, "found.Members.Count > 0", "found.Members.Count > found.Empty.Count"))
        {
            Story = "StaticBootstrapTests.Empty_nodes_never_outvote",
        },
    ];
}
