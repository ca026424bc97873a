using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>One run of `sync --wait --undo-on-failure`, with a real <see cref="ChangeBlame"/>.</summary>
internal sealed class ModelDeploy
{
    private readonly FleetWorld _world;
    private readonly ChangeBlame _blame;
    private readonly int _version;
    private ModelWait? _wait;

    /// <param name="write">Puts the new value.</param>
    public ModelDeploy(FleetWorld world, IReadOnlyList<ModelUnit> units, Action write)
    {
        var goal = new RolloutGoal(FleetWorld.Source.Prefix);
        var before = new RolloutJudge(goal);
        before.OnReply(world.Reports(), world.NowMs);
        before.OnRead(FleetWorld.Source, RecordDigest.Of([world.Latest]));
        write();
        (_world, _version) = (world, world.Versions.Count - 1);
        _blame = new ChangeBlame(before.Judge(), [world.ChangeTo(_version)]);
        _wait = new ModelWait(world, units, goal);
    }

    /// <returns>The value to write back, or null.</returns>
    public string? Step()
    {
        if (_wait?.Ask() is not { IsFinal: true } verdict) return null;
        _wait = null;
        if (!_blame.Explains(verdict) || _version != _world.Versions.Count - 1) return null;
        _world.Count("undos");
        FleetWorld.IsBad(_world.Latest.ValueText).ShouldBeTrue("UNDO");
        return _world.Versions[_version - 1].ValueText;
    }
}
