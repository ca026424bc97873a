using KvStore.Tests.Simulation.Floods;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in admission, and in telling load from a fault.</summary>
internal static class LoadBugs
{
    private const string Admission = "KvStore.Core/Node/Replicas/Admission/ShardAdmission.cs";
    private const string Detector = "KvStore.Core/Node/Cluster/Health/LoadDetector.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("heavy-flow-enters-the-log", "light flows and renewals pass a heavy flow",
            new PlantedEdit(Admission, "(Window.HasRoom && !_queue.HasReady)", "true"))
        {
            Story = nameof(Node.Admission.BurstTests.A_burst_of_three_seconds_waits_and_a_light_client_passes_it),
        },
        new("burst-is-an-overload", "only a queue that has not drained for 5 s is an overload",
            new PlantedEdit(Admission, "_standing.IsOverloaded(NowNs)", "_standing.AgeNs(NowNs) > 0"))
        {
            Story = nameof(Node.Admission.BurstTests),
        },
        new("queue-counts-as-distance", "load alone moves no primary",
            new PlantedEdit(Detector, "_distance.Next(roundTripNs, sample.NowNs)", "roundTripNs"))
        {
            Story = nameof(FullLinkTests.A_full_link_moves_no_primary_and_delays_no_renewal),
        },
    ];
}
