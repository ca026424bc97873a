using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>Drives a real <see cref="RunChoice"/> as <see cref="ChangeRunner"/> does.</summary>
internal sealed class ModelWatch(FleetWorld world, ModelUnit unit, ServiceProcess process)
    : ModelKvctl(world, unit, process)
{
    private readonly RunChoice _choice = new();
    private string? _applied;

    public override string? Proven => HasEnded ? null : _applied;

    protected override void OnWatch(bool isStale)
    {
        if (Seen is { } record) _choice.OnRecords([record], isStale, World.Now);
    }

    protected override void Act()
    {
        if (Program?.Exit is { } exit)
        {
            _choice.OnExit(exit, World.Now);
            _applied = exit.IsSuccess ? Program.Value : null;
            FailedWith = !exit.IsSuccess && Program.Value == Seen?.ValueText ? Seen : null;
            Program = null;
        }

        _choice.Advance(World.Now);
        var mayRun = Turn?.Step(_choice.TurnNeed) ?? _choice.WantsRun;
        if (_choice.IsStalled)
        {
            // The operator follows the alert.
            World.Count("stalled runs");
            Program!.Kill();
        }
        else if (mayRun || _choice.MustRun)
        {
            if (_choice.WantsRun) World.OnStopForChange?.Invoke(Unit, Seen!.Value.ValueText);
            _choice.Start();
            World.Tell($"{Unit} runs with {Seen!.Value.ValueText}");
            (Program, _applied) = (new(World, Unit.Traits, Seen.Value.ValueText, Unit.Trial, isJob: true), null);
        }

        Report(_choice.Standing());
    }
}
