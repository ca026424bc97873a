using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>
/// Decides whether all services of a prefix run its records (docs/decisions/055-service-reports.md). It takes the
/// nodes' answers and the records' digests, and has no clock and no I/O. Times are those of one monotonic clock.
/// </summary>
/// <param name="waitBeganMs">Only later reports confirm. Null if the last reports do.</param>
internal sealed class RolloutJudge(RolloutGoal goal, long? waitBeganMs = null)
{
    /// <summary>
    /// The time that a service manager gets to restart a failed service, before the failure ends a wait.
    /// </summary>
    private const int RestartMs = 12_000;

    /// <summary>The last report of each process. It stays when its nodes restart or stop answering.</summary>
    private readonly Dictionary<(string, ulong), ReceivedReport> _reports = [];

    /// <summary>A confirmation outlasts the trial of a later change. Otherwise a busy prefix gets none.</summary>
    private readonly HashSet<(string, ulong)> _confirmed = [];

    private readonly Dictionary<ServiceSource, DigestHistory> _digests = [];
    private ServicesReply _reply = new([], []);
    private long _nowMs;

    /// <summary>
    /// The judged sources of running and failed services whose records the caller has not supplied yet.
    /// </summary>
    public IReadOnlyList<ServiceSource> UnreadSources =>
    [
        .. _reports.Values.Where(received => IsRunning(received) || received.Report.Has(ServiceMarks.HasFailed))
            .SelectMany(JudgedOf).Select(part => part.Source).Distinct().Where(source => !_digests.ContainsKey(source)),
    ];

    /// <param name="askedMs">When the request was sent. So a slow reply makes no report seem newer than it is.</param>
    public void OnReply(ServicesReply reply, long askedMs)
    {
        (_reply, _nowMs) = (reply, askedMs);
        foreach (var received in reply.Reports.Where(goal.Judges))
        {
            if (_reports.GetValueOrDefault(received.Key)?.Report.Sequence > received.Report.Sequence) continue;
            _reports[received.Key] = received.Shifted(askedMs);
        }

        // Only the nodes know which tokens are revoked. They show it by no longer listing a replaced process.
        var listed = reply.Reports.Select(received => received.Key).ToHashSet();
        bool IsUnlisted(ReceivedReport received) => listed.Count > 0 && !listed.Contains(received.Key);
        foreach (var replaced in Successors.ReplacedAmong(_reports.Values, _nowMs, IsUnlisted))
        {
            _reports.Remove(replaced.Key);
            _confirmed.Remove(replaced.Key);
        }
    }

    /// <summary>Takes the result of a quorum read that began after this rollout did.</summary>
    public void OnRead(ServiceSource source, RecordDigest digest) => _digests[source] = new DigestHistory(digest);

    /// <summary>Takes the changes that follow that read, as one update of a watch has them.</summary>
    public void OnChanges(ServiceSource source, IReadOnlyList<WatchEvent> events) => _digests[source].Follow(events);

    /// <summary>Returns the verdict as of the last reply.</summary>
    public RolloutVerdict Judge()
    {
        var confirmed = Confirm();
        if (goal.IgnoresLost) ForgetReplacedContainers(confirmed);
        var rows = _reports.Values.Select(received => RowOf(received, confirmed.Contains(received.Key))).ToList();
        var running = _reports.Values.Where(received => confirmed.Contains(received.Key) && IsRunning(received))
            .ToList();
        var together = CountTogether(running.FindAll(received => goal.Covers(received.Report.Process)));
        var shrunk = Shrunk(rows);
        var absent = goal.Names.Where(name => !running.Exists(one => one.Report.Process.IsCalled(name))).ToList();
        var problems = ProblemsOfAnswer().Concat(rows.Select(row => row.Problem).OfType<RolloutProblem>()).ToHashSet();
        if (problems.Count == 0 && (together == 0 || absent.Count > 0)) problems.Add(RolloutProblem.NoServices);
        if (problems.Count == 0 && (together < goal.MinServices || shrunk.Count > 0))
            problems.Add(RolloutProblem.TooFewServices);

        var failures = FinalFailures();
        var staysLost = problems.SetEquals([RolloutProblem.Lost])
            && rows.TrueForAll(row => row.Problem is null || WasSilent(row));
        var isFinal = problems.Count == 0 || _reply.IsRestricted || staysLost || failures.Count > 0;
        return new RolloutVerdict(goal, rows, _reply.Nodes, [.. problems.Order()], together, isFinal)
        {
            HasWaited = waitBeganMs is not null,
            AbsentNames = absent,
            Shrunk = shrunk,
            Reports = _reply.Reports,
            FinalFailures = failures,
        };
    }

    /// <summary>A killed process seems to run until it is silent. It must not count beside its successor.</summary>
    private static int CountTogether(List<ReceivedReport> running)
    {
        // Only the few processes that have started around a report can be later than it.
        var newestFirst = running.OrderByDescending(received => received.StartedMs).ToList();
        var together = running.Count(one => newestFirst
            .TakeWhile(other => other.StartedMs >= one.ArrivedMs - ServiceReport.TransitMs)
            .All(other => ReferenceEquals(one, other) || one.IsAfterStartOf(other)));
        return Math.Max(together, Math.Min(running.Count, 1));
    }

    /// <summary>It compares numbers, because a container returns under another host name.</summary>
    private List<string> Shrunk(List<ServiceRow> rows)
    {
        var now = Instances(rows).ToDictionary();
        return goal.IgnoresLost ? [] :
            [.. Instances(goal.Before).Where(was => was.Value > now.GetValueOrDefault(was.Key)).Select(was => was.Key)];

        static IEnumerable<KeyValuePair<string, int>> Instances(IEnumerable<ServiceRow> all) =>
            all.Where(row => row.IsRunning).DistinctBy(row => row.Name).CountBy(row => row.Report.Process.Service);
    }

    /// <summary>A deploy does not wait for a host that was lost before it began.</summary>
    private bool WasSilent(ServiceRow row) =>
        goal.Before.Any(old => old.State == ServiceState.Silent && old.Report.Process == row.Report.Process);

    /// <summary>
    /// Returns the confirmed processes. A standby is one only while a confirmed process runs its program under its
    /// lock.
    /// </summary>
    private HashSet<(string, ulong)> Confirm()
    {
        _confirmed.RemoveWhere(key => _reports.GetValueOrDefault(key)?.Report
            .Has(ServiceMarks.HasFailed | ServiceMarks.IsUnhealthy) != false);
        var isStandby = _reports.Values.Where(Confirms).ToLookup(one => one.Report.Has(ServiceMarks.IsStandby));
        _confirmed.UnionWith(isStandby[false].Select(received => received.Key));
        var proven = _confirmed.Select(key => _reports[key]).Where(IsRunning).Select(received => received.Report)
            .Select(report => (report.Process.Program, Lock: LockUse.KeyOf(report)))
            .ToHashSet();
        var standbys = isStandby[true].Where(
            one => proven.Contains((one.Report.Process.Program, LockUse.KeyOf(one.Report))));
        return [.. _confirmed, .. standbys.Select(received => received.Key)];
    }

    /// <summary>
    /// A container returns under another host name, so a later, confirmed run of its program is its successor.
    /// </summary>
    private void ForgetReplacedContainers(HashSet<(string, ulong)> confirmed)
    {
        var containers = _reports.Values.Where(received => received.Report.Process.Unit is "")
            .ToLookup(received => (received.Token, received.Report.Process.Program));
        foreach (var runs in containers)
        {
            var successors = new Successors(runs.Where(received => confirmed.Contains(received.Key)));
            foreach (var old in runs.Where(old => old.Report.Has(ServiceMarks.HasFailed) && !old.IsRecent(_nowMs)))
                if (successors.Follow(old) && !confirmed.Contains(old.Key)) _reports.Remove(old.Key);
        }
    }

    private IEnumerable<RolloutProblem> ProblemsOfAnswer()
    {
        // A report that has reached a majority is known to at least one node of any other majority.
        var (nodes, half) = (_reply.Nodes.Select(node => node.Coverage).ToList(), _reply.Nodes.Count / 2);
        if (nodes.Count(node => node != ReportCoverage.Missing) <= half) yield return RolloutProblem.NoMajority;
        else if (nodes.Contains(ReportCoverage.Dropping)) yield return RolloutProblem.ReportsDropped;
        else if (nodes.Count(node => node == ReportCoverage.Complete) <= half)
            yield return RolloutProblem.NodesStarting;
        if (_reply.IsRestricted) yield return RolloutProblem.Restricted;
        if (UnreadSources.Count > 0) yield return RolloutProblem.RecordsUnread;
    }

    private ServiceRow RowOf(ReceivedReport received, bool isConfirmed) => new(
        received.Token, received.Name, received.Report, _nowMs - received.ArrivedMs, StateOf(received),
        isConfirmed, ProblemOf(received, isConfirmed));

    private ServiceState StateOf(ReceivedReport received) => received.Report switch
    {
        { HasEnded: false } when !received.IsRecent(_nowMs) => ServiceState.Silent,
        { State: ServiceState.Trial or ServiceState.Current }
            when AnyDigest(received, (history, digest) => history is not null && history.Latest != digest) =>
            ServiceState.Behind,
        var report => report.State,
    };

    /// <summary>A recent stop counts, too. Otherwise a service could hide between a stop and a start.</summary>
    private RolloutProblem? ProblemOf(ReceivedReport received, bool isConfirmed) =>
        (received.IsRecent(_nowMs), received.Report.State) switch
        {
            (true, ServiceState.Rejected or ServiceState.Exited) => RolloutProblem.Failed,
            (true, _) => isConfirmed && !HasMissedReport(received) ? null : RolloutProblem.Pending,
            (false, ServiceState.Stopped) => null,
            (false, _) when HasFailedWithLatest(received) => RolloutProblem.Failed,
            (false, _) => goal.IgnoresLost || received.Report.IsStray ? null : RolloutProblem.Lost,
        };

    /// <summary>A process may die after its confirmation, while the wait goes on for others.</summary>
    private bool HasMissedReport(ReceivedReport received) => waitBeganMs is not null && !received.Report.HasEnded
        && _nowMs - received.ArrivedMs > ServiceReport.IntervalMs + ServiceReport.TransitMs;

    /// <summary>
    /// Returns the services that have rejected the latest records, or have ended with them if no restart helps. One
    /// failure may have another cause.
    /// </summary>
    private List<ReceivedReport> FinalFailures()
    {
        var failures = _reports.Values.Where(HasFailedWithLatest).ToLookup(received => received.Name);
        return _reports.Values.Where(received => failures.Contains(received.Name)).GroupBy(received => received.Name)
            .SelectMany(namesakes =>
            {
                var running = new Successors(namesakes.Where(IsRunning));
                var endedAgain = new Successors(namesakes.Where(next => HasEndedInTrial(next.Report) && IsNew(next)));
                return failures[namesakes.Key].Where(failure => (IsRunning(failure), failure.Report.State) switch
                {
                    (true, var state) => state == ServiceState.Rejected && IsNew(failure),
                    (_, ServiceState.Exited or ServiceState.Rejected) =>
                        endedAgain.Follow(failure) || (IsRestartOverdue(failure) && !running.Follow(failure)),
                    _ => false,
                });
            }).ToList();
    }

    /// <summary>A stop has a reason only if the program has ended by itself.</summary>
    private static bool HasEndedInTrial(ServiceReport report) => !report.Has(ServiceMarks.HasPassed)
        && report is { State: ServiceState.Exited } or { State: ServiceState.Stopped, Reason: not "" };

    private bool IsRestartOverdue(ReceivedReport ended) =>
        _nowMs > Math.Max(ended.ArrivedMs, waitBeganMs ?? 0) + RestartMs;

    private bool Confirms(ReceivedReport received) => received.Report.State == ServiceState.Current && IsNew(received)
        && JudgedOf(received).Any() && !AnyDigest(received, (history, digest) => history?.Contains(digest) != true);

    private bool HasFailedWithLatest(ReceivedReport received) =>
        received.Report.Has(ServiceMarks.HasFailed) && IsAboutLatest(received);

    private bool IsAboutLatest(ReceivedReport received) =>
        JudgedOf(received).Any() && !AnyDigest(received, (history, digest) => history?.Latest != digest);

    private bool IsNew(ReceivedReport received) =>
        waitBeganMs is { } beganMs ? received.ArrivedMs > beganMs + ServiceReport.TransitMs : received.IsRecent(_nowMs);

    private bool IsRunning(ReceivedReport received) => received.IsRecent(_nowMs) && !received.Report.HasEnded;

    private bool AnyDigest(ReceivedReport received, Func<DigestHistory?, RecordDigest, bool> test) =>
        JudgedOf(received).Any(part => test(_digests.GetValueOrDefault(part.Source), part.Digest));

    private IEnumerable<(ServiceSource Source, RecordDigest Digest)> JudgedOf(ReceivedReport received) =>
        received.Report.Sources.Where(part => part.Source.Overlaps(goal.Prefix));
}
