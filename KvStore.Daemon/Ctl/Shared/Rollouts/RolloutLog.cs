using KvStore.Core.Rollouts;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Shared.Rollouts;

/// <summary>Turns the verdicts of a wait into one line for each event. It takes the time as a parameter.</summary>
internal sealed class RolloutLog
{
    /// <summary>Some pipelines end a job that is silent.</summary>
    private static readonly TimeSpan s_longestSilence = TimeSpan.FromSeconds(15);

    private Dictionary<ulong, (ServiceState, ServiceMarks)>? _known;
    private TimeSpan _saidAt;

    public List<string> LinesOf(ServicesDocument services, TimeSpan now)
    {
        var rows = services.Verdict.Services;
        var lines = rows.Where(IsNews).Select(ServicesDocument.LineOf).Distinct().ToList();
        if (lines is [] && (_known is null || now - _saidAt >= s_longestSilence) && !services.Verdict.IsFinal)
            lines.Add(services.Progress);
        _known = rows.DistinctBy(row => row.Report.Process.Id).ToDictionary(row => row.Report.Process.Id, StepOf);
        if (lines is not []) _saidAt = now;
        return lines;
    }

    /// <summary>The text would not do: each turn changes that of all who wait.</summary>
    private static (ServiceState, ServiceMarks) StepOf(ServiceRow row) => row.State == ServiceState.Trial
        ? (row.State, row.Report.Marks & (ServiceMarks.HasTurn | ServiceMarks.HasFailed | ServiceMarks.IsUnhealthy))
        : (row.State, default);

    private bool IsNews(ServiceRow row) => _known is null
        ? row.State == ServiceState.Trial
        : !_known.TryGetValue(row.Report.Process.Id, out var step) || step != StepOf(row);
}
