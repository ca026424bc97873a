using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>Finds the services that have rejected their values, cannot save them, wait for them, or are lost.</summary>
internal static class ServiceDiagnosis
{
    private const int MaxNames = 3;

    /// <summary>The node that gathers the reports waits up to 0.9 s for the others.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1.5);

    /// <summary>Returns nothing if the request fails. The cluster's health explains an outage.</summary>
    public static async Task<IReadOnlyList<DoctorFinding>> AskAsync(KvClient client, CancellationToken interrupted)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        limit.CancelAfter(s_timeout);
        try
        {
            return [.. Of(new ServiceCensus((await client.ServicesAsync([], limit.Token)).Reports))];
        }
        catch (KvException) when (!interrupted.IsCancellationRequested)
        {
            return [];
        }
    }

    public static IEnumerable<DoctorFinding> Of(ServiceCensus services)
    {
        if (NamesOf(services.In(ServiceState.Rejected)) is { } rejected)
            yield return new(
                $"Services that have rejected their values: {rejected}",
                "'kvctl services' says why. Correct the change, or revert it with 'kvctl undo'.", IsRemark: true);
        if (NamesOf(services.In(ServiceState.Exited).Concat(services.In(ServiceState.Silent))) is { } lost)
            yield return new(
                $"Services that have failed or stopped reporting: {lost}",
                "'kvctl services' shows their last reports. Check their hosts and their journals.", IsRemark: true);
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

        foreach (var halt in services.Halts.Take(MaxNames))
            yield return new(
                halt, "The waiting services keep their old values until then.",
                IsRemark: !halt.StartsWith(ServiceCensus.Halted, StringComparison.Ordinal));
        if (NamesOf(services.Unsaved) is { } unsaved)
            yield return new(
                $"Services that cannot write their fallback files: {unsaved}",
                "They would start with old values in an outage, or not at all. "
                + "'kvctl services' lists them, and their logs say why.", IsRemark: true);
    }

    private static string? NamesOf(IEnumerable<ServiceProcess> processes)
    {
        var names = processes.DistinctBy(process => (process.Title, process.Host))
            .Select(process => $"{Shown(process.Title)} on {Shown(process.Host)}")
            .Order(StringComparer.Ordinal).ToList();
        var more = names.Count > MaxNames ? $" and {HumanText.Count(names.Count - MaxNames)} more" : "";
        return names.Count == 0 ? null : string.Join(", ", names.Take(MaxNames)) + more;
    }

    private static string Shown(string name) => EscapedText.Shortened(ServicesDocument.Escaped(name));
}
