using KvStore.Core.Rollouts;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Reporting;

/// <summary>The services by the states that they report. Unlike a <see cref="RolloutJudge"/>, it needs no records.</summary>
/// <param name="Reports">With the times of a message.</param>
internal sealed record ServiceCensus(IReadOnlyList<ReceivedReport> Reports)
{
    private const int MaxHalts = 10;
    private const int MaxNames = 3;

    /// <summary>How a sentence of <see cref="Halts"/> begins if the holder's state is known.</summary>
    public const string Halted = "A rollout has halted";

    public static ServiceCensus None { get; } = new([]);

    /// <summary>The running services that cannot write their fallback files.</summary>
    public IEnumerable<ServiceProcess> Unsaved =>
        Where(received => received.Report is { IsUnsaved: true, HasEnded: false } && received.IsRecent(0));

    /// <summary>The running services whose command has held back a change for a minute.</summary>
    public IEnumerable<ServiceProcess> Stalled => Running(ServiceMarks.IsStalled);

    /// <summary>The running services whose last three checks have failed, after their trial.</summary>
    public IEnumerable<ServiceProcess> Unhealthy => Running(ServiceMarks.IsUnhealthy).Except(In(ServiceState.Trial));

    /// <summary>The running services that keep the values of an empty prefix.</summary>
    public IEnumerable<ServiceProcess> Emptied => Running(ServiceMarks.IsEmptied);

    /// <summary>The services that have ended with a failure, and have no successor that works.</summary>
    public IEnumerable<ServiceProcess> Failed =>
        Where(one => one.Report.State == ServiceState.Exited && (one.IsRecent(0) || !one.Report.IsStray));

    /// <summary>The running services that have the turn of a rollout.</summary>
    public IEnumerable<ServiceProcess> WithTurn => Running(ServiceMarks.HasTurn);

    public IEnumerable<ServiceProcess> AwaitingTurn => Running(ServiceMarks.AwaitsTurn);

    /// <summary>For each rollout whose turn no healthy service has, a sentence with the cause and the remedy.</summary>
    public IEnumerable<string> Halts
    {
        get
        {
            // A host may be lost before it has reported its turn.
            var holders = Reports.Where(
                one => one.Report.Has(ServiceMarks.HasTurn) || StateOf(one) == ServiceState.Silent)
                .ToLookup(received => received.Report.Process.Host);
            var waits = Reports.Where(received => received.IsRecent(0))
                .Select(received => (Turn: TurnWait.Of(received.Report), received.Report.Process.Service));
            return waits.Where(wait => wait.Turn is not null).Distinct()
                .Select(wait => HaltOf(wait.Turn!, wait.Service, holders[wait.Turn!.Host])).OfType<string>().Distinct()
                .Order(StringComparer.Ordinal).Take(MaxHalts);
        }
    }

    public IEnumerable<ServiceProcess> In(ServiceState state) => Where(received => StateOf(received) == state);

    /// <summary>Returns the services that work only on these hosts. A host's domain does not count.</summary>
    public IEnumerable<ServiceProcess> LastOn(IEnumerable<string> hosts) =>
        Where(received => StateOf(received) < ServiceState.Stopped).Except(Unhealthy).GroupBy(one => one.Service)
            .Where(all => all.All(one => hosts.Contains(one.Host) || hosts.Contains(one.Host.Split('.')[0])))
            .SelectMany(all => all);

    /// <summary>Names a few of them, or returns null if there are none.</summary>
    public static string? NamesOf(IEnumerable<ServiceProcess> processes)
    {
        var names = processes.DistinctBy(process => (process.Title, process.Host))
            .Select(process => $"{Shown(process.Title)} on {Shown(process.Host)}")
            .Order(StringComparer.Ordinal).ToList();
        var more = names.Count > MaxNames ? $" and {HumanText.Count(names.Count - MaxNames)} more" : "";
        return names.Count == 0 ? null : string.Join(", ", names.Take(MaxNames)) + more;
    }

    private static string Shown(string name) => EscapedText.Shortened(ServicesDocument.Escaped(name));

    private static ServiceState StateOf(ReceivedReport received) =>
        received.Report.HasEnded || received.IsRecent(0) ? received.Report.State : ServiceState.Silent;

    private static string? HaltOf(TurnWait wait, string service, IEnumerable<ReceivedReport> holders)
    {
        var (host, remedy) = (ServicesDocument.Escaped(wait.Host), ServicesDocument.Escaped(wait.Remedy));
        if (holders.MaxBy(one => (one.Report.Process.Service == service, one.ArrivedMs)) is not { } holder)
            return $"A rollout waits for {host}, which has the turn. If that host is lost, run on a node: {remedy}";
        var cause = StateOf(holder) switch
        {
            ServiceState.Silent => "has stopped reporting. Repair its host",
            ServiceState.Stopped => "is stopped. Start it",
            ServiceState.Rejected when holder.Report.Has(ServiceMarks.LacksFallback) =>
                "has failed. Correct or undo the change. A restart would lose its good values",
            ServiceState.Rejected or ServiceState.Exited =>
                "has failed. Correct or undo the change, or repair and restart that service",
            _ when holder.Report.Has(ServiceMarks.IsStalled) => "is stalled. End its command",
            _ => null,
        };
        return cause is null
            ? null
            : $"{Halted}: {ServicesDocument.Escaped(holder.Report.Process.Title)} on {host} has the turn, "
                + $"and {cause}. To let the next instance try the change, run on a node: {remedy}";
    }

    private IEnumerable<ServiceProcess> Running(ServiceMarks mark) =>
        Where(received => received.Report is { HasEnded: false } report && report.Has(mark) && received.IsRecent(0));

    private IEnumerable<ServiceProcess> Where(Func<ReceivedReport, bool> test) =>
        Reports.Where(test).Select(received => received.Report.Process);
}
