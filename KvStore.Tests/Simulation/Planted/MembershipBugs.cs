using KvStore.Daemon.Membership.Lifecycle;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the daemon's bootstrap, rejoin and retirement. They also prove that the simulation runs that code.</summary>
internal static class MembershipBugs
{
    private const string Lifecycle = "KvStore.Daemon/Membership/Lifecycle";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("joined-in-memory-only", "a node writes its cluster file before it takes part",
            new PlantedEdit($"{Lifecycle}/MemberDirectory.cs", "cluster.Write(_files, _path);\n        _platform.MarkAsOriginal();", "")),
        new("old-wal-not-sent", "the cluster gets the fast writes in a previous member's WAL",
            new PlantedEdit($"{Lifecycle}/OldWalHandoff.cs", "await SendAsync(writes, topology, cluster);\n            if (writes.Count > 0) return 0;", ""))
        {
            Story = "A_rejoin_keeps_the_fast_writes",
        },
    ];
}
