namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in zones, rebuilds and returns.</summary>
internal static class SiteBugs
{
    private const string Balancer = "KvStore.Core/Node/Cluster/Leadership/LeaderBalancer.cs";
    private const string OrphanRule = "KvStore.Core/Node/Cluster/Moves/OrphanRule.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("move-ignores-zones", "no step of a move puts a majority into one zone",
            new PlantedEdit("KvStore.Core/Node/Cluster/Moves/ReplicaMover.cs", "topology.Find(node)?.Zone", "\"\""))
        {
            Story = "No_step_of_a_regrouping_puts_a_majority_into_one_zone",
        },
        new("stale-replica-dropped-early", "a node keeps a stale replica until its zone has a current one",
            new PlantedEdit(OrphanRule, "hasSpace && !self.IsLeaving", "false"),
            new PlantedEdit(OrphanRule, "topology.Find(node)?.Zone == self.Zone", "true"))
        {
            Story = nameof(Sites.ZoneLossTests),
        },
        new("stale-replica-without-tail", "a stale replica keeps the entries whose commit it has not seen",
            new PlantedEdit("KvStore.Core/Node/Replicas/OrphanStore.cs", "tail.Entries.Count > 0", "false"))
        {
            Story = nameof(Sites.ZoneLossTests),
        },
        new("distance-beats-preference", "a distant preferred zone leads",
            new PlantedEdit(Balancer, "ZoneAdvantageOf(peer) == 0", "true"))
        {
            Story = "A_distant_preferred_zone_leads_also_after_restarts",
        },
        new("slower-disk-never-returns", "a rebuilt member with a slower disk gets its share back",
            new PlantedEdit(
                "KvStore.Core/Node/Cluster/Rebuilds/RebuildController.cs",
                "peer.MayHoldReplicasSinceNs", "peer.ShouldLeadSinceNs"))
        {
            SeedRange = Runs.SitePlan.FirstSeed,
        },
        new("absent-holds-no-horizon", "tombstones wait for the fast writes of an absent member",
            new PlantedEdit("KvStore.Core/Node/Gc/GcHorizonHold.cs", "!member.IsVacant", "(!member.IsVacant && !member.Absence.IsAbsent)"))
        {
            Story = "A_GC_horizon_waits_for_a_node_whose_replicas_have_moved_to_others",
        },
    ];
}
