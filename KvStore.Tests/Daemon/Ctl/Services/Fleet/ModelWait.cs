using KvStore.Core.Rollouts;
using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>
/// One run of `kvctl services --wait`. It holds a status 0 against what the programs have really done.
/// </summary>
internal sealed class ModelWait(FleetWorld world, IReadOnlyList<ModelUnit> units, RolloutGoal goal)
{
    private static readonly TimeSpan s_quiet = TimeSpan.FromMilliseconds(ServiceReport.SilentAfterMs);

    private readonly RolloutJudge _rollout = new(goal, world.NowMs);
    private readonly int _firstVersion = world.Versions.Count - 1;

    /// <summary>
    /// The units that have run past a trial during the wait, with a value that the cluster had during it.
    /// </summary>
    private readonly HashSet<ModelUnit> _good = [];

    private int? _followed;

    private IEnumerable<ModelUnit> Judged => units.Where(unit => goal.Names is [] || goal.Names.Contains(unit.Name));

    public RolloutVerdict Ask()
    {
        var values = world.Versions[_firstVersion..].ConvertAll(version => version.ValueText);
        _good.UnionWith(Judged.Where(unit => unit.Running?.Proven is { } value && values.Contains(value)));
        _rollout.OnReply(world.Reports(), world.NowMs);
        for (; _followed < world.Versions.Count - 1; _followed++)
            _rollout.OnChanges(FleetWorld.Source, [world.ChangeTo(_followed.Value + 1)]);
        foreach (var source in _rollout.UnreadSources)
        {
            _rollout.OnRead(source, RecordDigest.Of([world.Latest]));
            _followed = world.Versions.Count - 1;
        }

        var verdict = _rollout.Judge();
        if (verdict.IsConfirmed) Check();
        return verdict;
    }

    private void Check()
    {
        _good.Count.ShouldBeGreaterThanOrEqualTo(goal.MinServices ?? 1, "false 0: too few services are good");
        goal.Names.Except(_good.Select(unit => unit.Name)).ShouldBeEmpty("false 0: a named service is not good");
        foreach (var unit in Judged.Except(_good))
        {
            var heard = unit.Processes.Select(process => process.Heard).OfType<HeardTruth>().ToList();
            if (heard is not [.., var last]) continue;
            (world.Now - last.At).ShouldBeGreaterThan(s_quiet, $"false 0: {unit} has just reported");
            var sincePass = heard[Math.Max(0, heard.FindLastIndex(truth => truth.HadPassed))..];
            sincePass.Exists(truth => truth.FailedWith?.Revision == world.Latest.Revision)
                .ShouldBeFalse($"false 0: {unit} has failed with the latest records");
            if (last.IsDeliberateEnd) continue;
            var isStray = unit.Name is "" && !last.HadPassed;
            (isStray || goal.IgnoresLost).ShouldBeTrue($"false 0: {unit} is lost");
            world.Count(goal.IgnoresLost ? "waived losses" : "strays");
        }
    }
}
