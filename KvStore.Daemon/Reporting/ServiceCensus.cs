using KvStore.Protocol.Services;

namespace KvStore.Daemon.Reporting;

/// <summary>The services by the states that they report. Unlike a <see cref="Rollout"/>, it needs no records.</summary>
/// <param name="Reports">With the times of a message.</param>
internal sealed record ServiceCensus(IReadOnlyList<ReceivedReport> Reports)
{
    public static ServiceCensus None { get; } = new([]);

    /// <summary>The running services that cannot write their fallback files.</summary>
    public IEnumerable<ServiceProcess> Unsaved =>
        Where(received => received.Report is { IsUnsaved: true, HasEnded: false } && received.IsRecent(0));

    /// <summary>The running services whose command has held back a change for a minute.</summary>
    public IEnumerable<ServiceProcess> Stalled =>
        Where(received => received.Report.Has(ServiceMarks.IsStalled) && received.IsRecent(0));

    public IEnumerable<ServiceProcess> In(ServiceState state) => Where(received => StateOf(received) == state);

    private static ServiceState StateOf(ReceivedReport received) =>
        received.Report.HasEnded || received.IsRecent(0) ? received.Report.State : ServiceState.Silent;

    private IEnumerable<ServiceProcess> Where(Func<ReceivedReport, bool> test) =>
        Reports.Where(test).Select(received => received.Report.Process);
}
