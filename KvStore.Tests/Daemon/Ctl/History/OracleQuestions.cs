using System.Text;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>Asks the real planner for undos and rollbacks, and lets the <see cref="UndoOracle"/> judge the plans.</summary>
/// <param name="collectsTombstones">Only then may a rollback's assumption be wrong.</param>
internal sealed class OracleQuestions(
    UndoScene scene, UndoOracle oracle, string prefix, bool collectsTombstones, Action<string, long> count)
{
    public bool HasJumped { get; set; }

    /// <returns>Whether the undo would exit with 0.</returns>
    public async Task<bool> UndoAsync(string id, string under, bool skips, Dictionary<string, UndoOracle.Record?> state)
    {
        var plan = await OrNullAsync(scene.Planner(skips).UndoAsync(id, Encoding.UTF8.GetBytes(under)));
        oracle.OfUndo(id, state, scene.LogMs).Judge(state, WritesOf(plan), IsSuccess(plan), $"undo {id} under {under}");
        (skips || plan is null || IsSuccess(plan)).ShouldBeTrue("an undo with an obstacle writes nothing");
        Count("undo", plan);
        return IsSuccess(plan);
    }

    /// <summary>Asks for the prefix and for each key. Returns the goal of the prefix, with the exceptions of its plan.</summary>
    public async Task<UndoOracle.Goal> RollbackAsync(int mark, bool skips, Dictionary<string, UndoOracle.Record?> state)
    {
        var point = PointOf(mark);
        var all = await OrNullAsync(scene.Planner(skips).RollBackAsync(Encoding.UTF8.GetBytes(prefix), point));
        var goal = Judge(all, mark, prefix, state);
        foreach (var key in state.Keys)
        {
            var history = await scene.Histories.ReadAsync(Encoding.UTF8.GetBytes(key), point.TimeMs);
            var one = await OrNullAsync(scene.Planner().RollBackAsync(history, point));
            Judge(one, mark, key, state);
            if (all is not null) WritesOf(one).ShouldBe(WritesOf(all).Where(write => write.Key == key), $"{key} and its prefix at {mark}");

            // This is the answer of get --at.
            if (Verdict.At(history, point, (long)scene.LogMs) is { Obstacle: null, IsAssumed: false, Record: { Value: not null } past }
                && past.IsLiveAt((long)scene.LogMs))
                new UndoOracle.Record(past.ValueText!, past.ExpiresAtMs).ShouldBe(oracle.Marks[mark].State[key], $"get {key} at {mark}");
        }

        return goal;
    }

    private UndoOracle.Goal Judge(UndoPlan? plan, int mark, string under, Dictionary<string, UndoOracle.Record?> state)
    {
        var goal = oracle.OfRollback(mark, under, state, scene.LogMs);

        // The one exception: a program has removed the record, its tombstone is gone, and the plan says what it assumes.
        foreach (var step in plan?.Steps.Where(step => step is { IsAssumed: true, Obstacle: null }) ?? [])
        {
            var key = Encoding.UTF8.GetString(step.Key.Span);
            if (goal.Wanted.GetValueOrDefault(key) is null || !collectsTombstones || !oracle.HasUnrecordedRemoval(key, mark)) continue;
            (step.Note ?? plan!.Notes().Last()).ShouldContain("an earlier value is not recorded");
            goal.Wanted[key] = null;
            count("marked exceptions", 1);
        }

        goal.Judge(state, WritesOf(plan), IsSuccess(plan), $"rollback of {under} to {mark}");
        Count("rollback", plan);
        return goal;
    }

    /// <summary>While the cluster's clock is wrong, kvctl takes a time by either clock.</summary>
    private HistoryPoint PointOf(int mark)
    {
        var (atMs, aheadMs) = (oracle.Marks[mark].AtMs, scene.Cluster.ClockOf(1).WallOffsetMs);
        long[] meanings = [.. new[] { atMs, atMs + aheadMs }.Where(ms => ms <= scene.Gateway.NowMs + aheadMs + HistoryPoint.FutureMs)];
        return new HistoryPoint(meanings.Min()) { LatestMs = meanings.Max() };
    }

    private void Count(string name, UndoPlan? plan) => count(
        $"{name} {(plan is null ? "refused" : !IsSuccess(plan) ? "partial" : HasJumped ? "done after a jump" : "done")}", 1);

    private static bool IsSuccess(UndoPlan? plan) => plan?.Steps.TrueForAll(step => step.Obstacle is null) == true;

    private static Dictionary<string, UndoOracle.Record?> WritesOf(UndoPlan? plan) =>
        (plan?.Written ?? []).Select(step => step.Write!.Value).ToDictionary(
            write => Encoding.UTF8.GetString(write.Key.Span),
            write => write.Kind == WriteKind.Delete ? null
                : new UndoOracle.Record(Encoding.UTF8.GetString(write.Value.Span), write.ExpiresAtMs == 0 ? null : write.ExpiresAtMs));

    private static async Task<UndoPlan?> OrNullAsync(Task<UndoPlan> planning)
    {
        try
        {
            return await planning;
        }
        catch (KvException refusal) when (refusal.Code is KvError.InvalidRequest or KvError.ConditionFailed or KvError.NotFound)
        {
            return null;
        }
    }
}
