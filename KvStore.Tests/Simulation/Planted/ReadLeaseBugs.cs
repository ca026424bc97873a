namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes against the rules of the read lease.</summary>
internal static class ReadLeaseBugs
{
    private const string Lease = "KvStore.Core/Node/Replicas/Reads/ReadLease.cs";
    private const string Promises = "KvStore.Core/Node/Replicas/Reads/VotePromises.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("read-lease-too-long", "a read lease ends before a successor can commit",
            new PlantedEdit(Lease, "promiseMs * 800_000L", "promiseMs * 3_000_000L"))
        {
            SeedRange = Runs.ReadLeasePlan.FirstSeed,
        },
        new("read-lease-survives-handover", "a primary ends its read lease before it hands over",
            new PlantedEdit(
                "KvStore.Core/Node/Replicas/Reads/ReplicaReads.cs",
                "raft.KeepsLeading", "raft.Role == RaftRole.Leader"),
            new PlantedEdit("KvStore.Core/Node/Replicas/ReplicaStatus.cs", "!IsTransferring", "true"))
        {
            Story = "ReadLeaseTests.A_handover",
        },
        new("read-lease-survives-withdrawal", "a primary ends its read lease before it withdraws its claim",
            new PlantedEdit(Lease, "lock (_gate) Break();", ""))
        {
            Story = "ReadLeaseTests.A_withdrawn_claim",
        },
        new("read-lease-without-round", "a read lease begins with a confirmation round",
            new PlantedEdit(Lease, "if (_endNs != 0) Volatile.Write(ref _endNs, untilNs);", "_endNs = untilNs;"))
        {
            Story = "ReadLeaseTests.Promises_count_only",
        },
        new("promise-forgotten-at-start", "a node that starts keeps the promises of its previous process",
            new PlantedEdit(Promises, "(now < _inheritedEndNs && _unheard.Count > 0)", "false"))
        {
            Story = "ReadLeaseTests.A_restarted_follower",
        },
        new("promise-ignored", "a follower gives no vote while its promise stands",
            new PlantedEdit(Promises, "now < _promises[partition.Value].EndNs", "false"))
        {
            Story = "ReadLeaseTests.A_follower_that_sees_a_later_term",
        },
    ];
}
