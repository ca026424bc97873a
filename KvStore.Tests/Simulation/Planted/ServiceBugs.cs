using KvStore.Tests.Daemon.Ctl.Services.Fleet;
using KvStore.Tests.Node;
using KvStore.Tests.Rollouts;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in what services report, and in the verdict on them.</summary>
internal static class ServiceBugs
{
    private const string NeverFalse = "status 0 is never said of a dead service";
    private const string Rollouts = "KvStore.Core/Rollouts";
    private const string Services = "KvStore.Protocol/Services";
    private const string Choice = "KvStore.Daemon/Ctl/Services/Exec/ValueChoice.cs";

    public static IReadOnlyList<PlantedBug> All =>
    [
        InFleet("failure-becomes-loss", NeverFalse, $"{Rollouts}/RolloutJudge.cs",
            "received.Report.Has(ServiceMarks.HasFailed) && IsAboutLatest(received)",
            "IsRunning(received) && IsAboutLatest(received)"),
        new("any-successor-ends-failure", NeverFalse,
            new PlantedEdit($"{Rollouts}/Successors.cs", "passed.Follow(old)", "any.Follow(old)"))
        {
            Story = nameof(FailureTests.Only_a_successor_that_has_passed_ends_a_failure),
        },
        InFleet("clean-exit-is-no-failure", NeverFalse, Choice,
            "_run is { IsService: true, IsStopped: false } && IsOnProbation", "_run is null"),
        InFleet("down-between-attempts", "a failed program returns to its copy at once", Choice,
            "_attempts.AwaitsSecond && _run is { Trial.IsOver: true } && RunsWith(Saved)",
            "_attempts.AwaitsSecond && _run is { Trial.IsOver: true }"),
        InFleet("host-name-cut", NeverFalse, $"{Services}/ReceivedReport.cs", "NameOf(report.Sources, report.Process)",
            "NameOf(report.Sources, report.Process with { Host = report.Process.Host.Split('.')[0] })"),
        new("restart-forgets-reports", NeverFalse, new PlantedEdit(
            "KvStore.Core/Node/ServiceReports/Requests/ReportCatchUp.cs", "coordinator.ServiceReports.Adopt(share);",
            ""))
        {
            Story = nameof(ServiceReportTests.Nodes_that_restart_in_turn_keep_the_report_of_a_silent_service),
        },
    ];

    private static PlantedBug InFleet(string name, string breaks, string file, string right, string wrong) =>
        new(name, breaks, new PlantedEdit(file, right, wrong))
        {
            Story = nameof(FleetModelTests.Status_0_is_never_said_of_a_dead_service_and_comes_once_the_faults_end),
        };
}
