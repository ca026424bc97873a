namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in moving partitions and changing members, one for each story that is told in the design of the moves.</summary>
internal static class MoveBugs
{
    private const string GroupConfigs = "KvStore.Core/Node/Cluster/Moves/GroupConfigSync.cs";
    private const string MoveStep = "KvStore.Core/Node/Cluster/Moves/MoveStep.cs";
    private const string Change = "KvStore.Core/Ring/Change.cs";
    private const string Lifecycle = "KvStore.Core/Node/Replicas/ReplicaLifecycle.cs";

    /// <summary>Groups that move again and again, and lose nodes for ever.</summary>
    private const string MovingGroups = "A_group_that_moves_repeatedly";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("replaced-voter-goes-at-once", "a replaced voter is removed by an entry of its own",
            new PlantedEdit(
                "KvStore.Core/Raft/ConfigurationChange.cs", "learners = learners.AddRange(outgoing.Where(m => !current.Voters.Contains(m)));", ""))
        {
            Story = MovingGroups,
        },
        new("refusal-without-commit", "a candidate that is refused a vote learns what is committed",
            new PlantedEdit("KvStore.Core/Raft/Election.cs",
                "if (reply.Reject != RejectReason.None && !state.Leads) log.LearnCommit(reply.Commit, reply.LogTerm);", ""))
        {
            Story = "RaftGoldenTests",
        },
        new("live-voter-replaced-early", "a live voter is replaced only while all others have everything",
            new PlantedEdit(MoveStep, "health.IsUp(replaced.Node) && voter != replaced && !health.HasAll(voter)", "false"))
        {
            Story = "The_old_voters_keep_a_majority_if_the_new_one_dies_at_once",
        },
        new("open-without-roster", "a replica starts with the Raft configuration that it was sent",
            new PlantedEdit(Lifecycle, "groupConfig.Encode()", "RaftConfiguration.Empty.Encode()"))
        {
            Story = "A_power_cut_at_any_moment_leaves_a_whole_replica_or_none",
        },
        new("replica-id-forgotten", "a replica that was removed never comes back",
            new PlantedEdit(Lifecycle, "HasNeverHad(id, replica)", "true"))
        {
            Story = "A_replica_that_comes_back_is_another_one",
        },
        new("old-roster-closes", "a Raft configuration closes only replicas that are older than it",
            new PlantedEdit(GroupConfigs, "!group.Contains(held.Replica) && held.Replica.CompareTo(ReplicaId.AddedAt(group.Index)) < 0",
                "!group.Contains(held.Replica)"))
        {
            Story = "An_old_Raft_configuration_closes_no_newer_replica",
        },
        new("same-node-after-loss", "a host that rejoins is a new node",
            new PlantedEdit(GroupConfigs, "group.Find(id)!.Value.Incarnation != incarnation", "false"),
            new PlantedEdit(GroupConfigs, "id.IsSeed || !group.IsVoter(id)", "true"),
            new PlantedEdit(Change, "topology.NextNodeId", "replaced?.Id ?? topology.NextNodeId"),
            new PlantedEdit("KvStore.Core/Ring/Topology.cs", "isSame || member.Id.CompareTo(older.NextNodeId) >= 0", "true")),
        new("needed-disk-given-up", "data that is needed stays where it is",
            new PlantedEdit(Change, "if (isSameHost) RequireDispensable(topology, old, view);", ""))
        {
            Story = "A_host_with_an_empty_disk_replaces_itself",
        },
        new("leader-removes-itself", "a primary hands over before it leaves its group",
            new PlantedEdit(MoveStep, "voters.Any(voter => voter.Node == health.Self)", "true"))
        {
            Story = "MoveStepTests",
        },
    ];
}
