using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Services;
using static KvStore.Daemon.Reporting.ServiceCensus;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>Finds the services that have rejected their values, cannot save them, wait for them, or are lost.</summary>
internal static class ServiceDiagnosis
{
    private const int MaxHalts = 3;

    public static async Task<IReadOnlyList<DoctorFinding>> AskAsync(KvClient client, CancellationToken interrupted) =>
        [.. Of(await ServiceSurvey.AskAsync(client, interrupted))];

    public static IEnumerable<DoctorFinding> Of(ServiceCensus services)
    {
        if (NamesOf(services.In(ServiceState.Rejected).Except(services.Unhealthy)) is { } rejected)
            yield return new(
                $"Services that have rejected their values: {rejected}",
                "'kvctl services' says why. Correct the change, or revert it with 'kvctl undo'.");
        if (NamesOf(services.Unhealthy) is { } unhealthy)
            yield return new(
                $"Services that fail their health check: {unhealthy}",
                "kvctl does not restart them. Read their journals, and check what they depend on.");
        if (NamesOf(services.Emptied) is { } emptied)
            yield return new(
                $"Services whose keys were all deleted: {emptied}",
                "They may not start again. Bring the keys back, as with 'kvctl undo', or stop the services.");
        const string LastReports = "'kvctl services' shows their last reports. Check their hosts and their journals.";
        if (NamesOf(services.Failed) is { } failed)
            yield return new($"Services that have failed: {failed}", LastReports);
        if (NamesOf(services.In(ServiceState.Silent)) is { } lost)
            yield return new($"Services that have stopped reporting: {lost}", LastReports, IsRemark: true);
        if (NamesOf(services.Stalled) is { } stalled)
            yield return new(
                $"Services whose command has held back a change for over a minute: {stalled}",
                "If the command hangs, end it on that host, and limit its time with 'timeout'.", IsRemark: true);
        if (NamesOf(services.AwaitingTurn) is { } waiting)
        {
            var holders = NamesOf(services.WithTurn) is { } names ? $". Services that have the turn: {names}" : "";
            yield return new(
                $"Services that wait for their turn in a rollout: {waiting}{holders}",
                "'kvctl services' shows the progress.", IsRemark: true);
        }

        foreach (var halt in services.Halts.Take(MaxHalts))
            yield return new(
                halt, "The waiting services keep their old values until then.",
                IsRemark: !halt.StartsWith(Halted, StringComparison.Ordinal));
        if (NamesOf(services.Unsaved) is { } unsaved)
            yield return new(
                $"Services that cannot write their fallback files: {unsaved}",
                "They would start with old values in an outage, or not at all. "
                + "'kvctl services' lists them, and their logs say why.", IsRemark: true);
    }
}
