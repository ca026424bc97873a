using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Data.Deploys;
using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>
/// One run of `sync --wait --undo-on-failure`, with a real <see cref="Baseline"/> and <see cref="ChangeBlame"/>.
/// </summary>
internal sealed class ModelDeploy
{
    private static readonly RolloutGoal s_goal = new(FleetWorld.Source.Prefix);

    private readonly FleetWorld _world;
    private readonly Func<ModelWait> _newWait;
    private readonly ChangeBlame _blame;
    private readonly int _version;
    private ModelWait? _wait;
    private string _seen;

    /// <param name="write">Puts the new value.</param>
    public ModelDeploy(FleetWorld world, IReadOnlyList<ModelUnit> units, Action write, RolloutGoal? goal = null)
    {
        var before = BaselineOf(world) with { Goal = goal ?? s_goal };
        write();
        (_world, _version, _seen) = (world, world.Versions.Count - 1, world.Latest.ValueText);
        _blame = new ChangeBlame(before.Verdict, [world.ChangeTo(_version)]);
        _newWait = () => new ModelWait(world, units, before.GoalAfter([]));
        _wait = _newWait();
    }

    /// <summary>Null while it waits.</summary>
    public DeployResult? Result { get; private set; }

    public static Baseline BaselineOf(FleetWorld world)
    {
        var judge = new RolloutJudge(s_goal);
        judge.OnReply(world.Reports(), world.NowMs);
        judge.OnRead(FleetWorld.Source, RecordDigest.Of([world.Latest]));
        return new(judge.Judge(), s_goal);
    }

    /// <returns>The value to write back, or null.</returns>
    public string? Step()
    {
        // The comparison after another writer's change takes a while, and may find the deployed value again.
        if (_wait is not null && _seen != _world.Latest.ValueText)
            (_wait, _seen) = (_newWait(), _world.Latest.ValueText);
        if (_wait?.Ask() is not { IsFinal: true } verdict) return null;
        var undoes = _blame.Explains(verdict) && _version == _world.Versions.Count - 1;
        (_wait, Result) = (null, undoes ? DeployResult.Undone
            : _seen != _world.Versions[_version].ValueText ? DeployResult.Differs
            : verdict.IsConfirmed ? DeployResult.Confirmed
            : DeployResult.Unconfirmed);
        if (!undoes) return null;
        _world.Count("undos");
        FleetWorld.IsBad(_world.Latest.ValueText).ShouldBeTrue("UNDO");
        return _world.Versions[_version - 1].ValueText;
    }
}
