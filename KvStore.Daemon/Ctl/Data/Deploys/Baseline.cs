using KvStore.Core.Rollouts;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Data.Deploys;

/// <summary>The services before a deploy writes, and what follows from them. It has no I/O.</summary>
/// <param name="Verdict">That on all services of the prefix, also those that the goal does not name.</param>
internal sealed record Baseline(RolloutVerdict Verdict, RolloutGoal Goal)
{
    /// <summary>Whether a service is on its way to a result, which the deploy must not take for its own.</summary>
    public bool IsSettling
    {
        get
        {
            var isMoving = Unbroken.Any(row => row.State == ServiceState.Trial
                ? !row.Report.Has(ServiceMarks.IsStandby)
                    && (row.Report.Has(ServiceMarks.HasPassed) || !row.Report.Has(ServiceMarks.IsUnhealthy))
                : row.State != row.Report.State || row.Report.Reason == ServiceStanding.Starting);
            var isHalted = Verdict.Services.Any(row => row.Report.Has(ServiceMarks.HasTurn)
                && row.Problem != RolloutProblem.Pending && !row.IsConfirmed);
            var mayReturn = Verdict.Services.Any(row => row is { IsRunning: false, Problem: RolloutProblem.Pending });
            return isMoving || (!isHalted && Unbroken.Any(row => row.Report.Has(ServiceMarks.AwaitsTurn)))
                || (Missing > 0 && mayReturn) || Verdict.Problems.Contains(RolloutProblem.NodesStarting);
        }
    }

    /// <summary>How many of the services that count are running.</summary>
    public int Running => Counted.Count(row => row.IsRunning);

    /// <summary>How many instances --min lacks. Failed ones are not missing: the deploy may repair them.</summary>
    public int Missing
    {
        get
        {
            var running = Counted.Where(row => row.IsRunning).Select(row => row.Name).ToHashSet();
            var failed = Counted.Where(row => !running.Contains(row.Name) && (row.State == ServiceState.Exited
                || row.Report.Has(ServiceMarks.HasFailed | ServiceMarks.HasTurn)));
            return Math.Max(0, (Goal.MinServices ?? 0) - Running - failed.DistinctBy(row => row.Name).Count());
        }
    }

    public IEnumerable<ServiceRow> Failed => Verdict.Services.Where(row => row.Problem == RolloutProblem.Failed);

    /// <summary>The processes that have failed with the present records, and blame them.</summary>
    public IEnumerable<ServiceRow> Blaming => Failed.Where(row => row.Report.BlamesRecords);

    private IEnumerable<ServiceRow> Counted => Verdict.Services.Where(row => Goal.Covers(row.Report.Process));

    /// <summary>The running processes, except those of a crash loop.</summary>
    private IEnumerable<ServiceRow> Unbroken
    {
        get
        {
            var broken = Failed.ToLookup(row => row.Name);
            return Verdict.Services.Where(row => row.IsRunning && !broken.Contains(row.Name));
        }
    }

    /// <summary>Returns the goal of the wait. It also judges each service that works now.</summary>
    /// <param name="broken">The services that an earlier run of this deploy has broken.</param>
    public RolloutGoal GoalAfter(IEnumerable<ServiceRow> broken)
    {
        var others = Unbroken.Where(row => row.State == ServiceState.Current).Concat(broken)
            .Select(row => row.Name).ToHashSet();
        var judged = Verdict.Services.Where(row => Goal.Covers(row.Report.Process) || others.Contains(row.Name));
        return Goal with { Others = others, Before = [.. judged] };
    }
}
