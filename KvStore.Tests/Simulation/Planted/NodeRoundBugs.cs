namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes by which a node reads its own replicas although their state is not the current one.</summary>
internal static class NodeRoundBugs
{
    private const string Indexes = "KvStore.Core/Node/Requests/Data/ReadIndexes.cs";
    private const string Round = "KvStore.Core/Node/Requests/Data/NodeRound.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("round-ignores-terms", "only a replica in the leader's term confirms it",
            new PlantedEdit(Indexes, "state.Term != Term", "false"))
        {
            Story = "NodeRoundTests.A_deposed_primary",
        },
        new("round-ignores-fast-writes", "a default read shows the primary's fast writes",
            new PlantedEdit(Indexes, "leader.Store.HasOverlay", "false"))
        {
            Story = "A_fast_write_shows_before_it_is_replicated",
        },
        new("round-reads-an-earlier-state", "a follower answers only with the primary's state",
            new PlantedEdit(
                Round, "held.Store.Applied.Index == part.ReadIndex", "held.Store.Applied.Index <= part.ReadIndex"))
        {
            Story = "NodeRoundTests.A_follower_that_lacks",
        },
    ];
}
