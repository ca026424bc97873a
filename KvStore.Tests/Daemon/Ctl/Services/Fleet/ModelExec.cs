using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>Drives a real <see cref="ValueChoice"/> as <see cref="Restarter"/> does.</summary>
internal sealed class ModelExec : ModelKvctl
{
    private readonly ValueChoice _choice;

    /// <summary>The last value with which this command line is known to have passed a trial.</summary>
    private string? _passed;

    /// <summary>The failures with the value that the watch shows.</summary>
    private (int Count, TimeSpan At) _failures;

    public ModelExec(FleetWorld world, ModelUnit unit, ServiceProcess process) : base(world, unit, process)
    {
        _choice = new ValueChoice(unit.Trial, world.Random);
        if (unit.Saved is not { } saved) return;
        _choice.OnLoaded(saved, isProven: true);
        _passed = ValueOf(saved);
    }

    public override string? Proven =>
        Program is { IsTerminated: false, Exit: null } program && World.Now - program.Began >= Unit.Trial
            ? program.Value
            : null;

    public override void Interrupt()
    {
        base.Interrupt();
        _choice.OnStopping();
    }

    protected override void OnWatch(bool isStale)
    {
        if (Seen is not { } record) return;
        if (FailedWith is null) _failures = default;
        var reading = new Reading([[record]], isStale, ClusterId: 1);
        _choice.OnValues(new ValueSet(_choice.OnReading(reading), [("V", record.ValueText)], isStale)
        {
            IsWatched = true,
            Digests = [RecordDigest.Of([record])],
        });
    }

    protected override void Act()
    {
        if (Program?.Exit is { } exit && !ContinuesAfter(exit)) return;
        _choice.Advance(World.Now);
        if (Proven is { } proven) OnProven(proven);
        if (Unit.HasFallback && _choice.TakeSave() is { } good) Unit.Saved = good;
        if (_choice.Wanted is not { } wanted) return;
        if (Program is null && !_choice.IsPausing) Start();
        else if (Program is { IsTerminated: false } && Program.Value != ValueOf(wanted)) Stop();
        Report(_choice.Standing(World.Now));
    }

    private static string ValueOf(ValueSet values) => values.Variables[0].Value;

    private void OnProven(string value)
    {
        _passed = value;
        if (value == FailedWith?.ValueText) (FailedWith, _failures) = (null, default);
    }

    private void Start()
    {
        var value = ValueOf(_choice.Start());
        _choice.OnRunning(World.Now);
        World.Tell($"{Unit} starts with {value}");
        Program = new ModelProgram(World, Unit.Traits, value, Unit.Trial, isJob: false);
        if (_failures.Count == 0 || value != Seen?.ValueText) return;
        World.Count("second attempts");
        _failures.Count.ShouldBe(1, "a second failure rejects the values");
        (World.Now - _failures.At).ShouldBeGreaterThanOrEqualTo(TimeSpan.FromSeconds(3), "the pause");
    }

    private void Stop()
    {
        _choice.OnStopping();
        Program!.Terminate();
    }

    private bool ContinuesAfter(ChildExit exit)
    {
        var program = Program!;
        Program = null;
        if (program.IsTerminated) return true;
        World.Tell($"{Unit}: the program {exit}");
        var isInTrial = World.Now - program.Began <= Unit.Trial;
        var isChanged = (_passed ?? program.Value) != program.Value;
        var isFailure = !exit.IsSuccess || (isInTrial && isChanged);
        var failsLatest = isFailure && isInTrial && program.Value == Seen?.ValueText;
        if (failsLatest) (FailedWith, _failures) = (Seen, (_failures.Count + 1, World.Now));
        var continues = _choice.OnExit(exit, World.Now);
        if (failsLatest && Unit.Saved is { } copy && ValueOf(copy) != program.Value)
        {
            World.Count("returns to the copy");
            (continues && !_choice.IsPausing && copy.HasVariablesOf(_choice.Wanted))
                .ShouldBeTrue("it returns to its copy at once");
        }

        if (continues) return true;
        var isReported = _choice.IsFailure(exit);
        if (isReported) Report(_choice.Standing(World.Now));
        End(exit.Code, isReported ? ServiceState.Exited : ServiceState.Stopped, isFailure);
        return false;
    }
}
