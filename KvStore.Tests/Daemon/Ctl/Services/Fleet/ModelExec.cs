using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Protocol.Messages;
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

    private WireRevision _revision;
    private ValueSet? _running;

    /// <summary>The check that runs: when it ends, and whether it succeeds.</summary>
    private (TimeSpan End, bool Succeeds)? _check;

    /// <summary>How many checks of this run have failed, and whether one has succeeded.</summary>
    private (int Failures, bool HasSucceeded) _checks;

    public ModelExec(FleetWorld world, ModelUnit unit, ServiceProcess process) : base(world, unit, process)
    {
        _choice = new ValueChoice(unit.Trial, world.Random) { HasCheck = unit.IsRolling };
        if (unit.Saved is not { } saved) return;
        _choice.OnLoaded(new ValueSet(saved.Records, saved.Variables), isProven: true);
        _passed = ValueOf(saved);
        if (unit is { IsCut: true, IsRolling: true } && world.Pick(false, true)) ReadStale(saved.Records[0][0]);
    }

    public override string? Proven =>
        Program is { IsTerminated: false, Exit: null } program && HasPassed(program) ? program.Value : null;

    /// <summary>Whether a crash now would be the first failure of values that differ from the copy.</summary>
    public bool HasAttemptToSpare => _failures.Count == 0 && Program is { IsWell: true } program && !HasPassed(program)
        && RunsLatest() && Unit.Saved?.HasVariablesOf(_running) == false;

    public override void Interrupt()
    {
        base.Interrupt();
        _choice.OnStopping();
        Turn?.Step(_choice.TurnNeed);
    }

    protected override void OnWatch(bool isStale)
    {
        if (Seen is not { } record) return;
        if (FailedWith is null) _failures = default;

        // A rewrite gives a rejected value another attempt.
        _failures.Count = Math.Min(_failures.Count, record.Revision == _revision ? 2 : 1);
        _revision = record.Revision;
        var reading = new Reading([[record]], isStale, ClusterId: 1);
        _choice.OnValues(
            new ValueSet(_choice.OnReading(reading), [("V", record.ValueText), ("L", $"{Local.Version}")], isStale)
            {
                KeptPrefix = Local.IsEmptied ? "no key is left" : null,
                IsWatched = true,
                Digests = [RecordDigest.Of([record])],
            });
    }

    protected override void Act()
    {
        if (Program?.Exit is { } exit && !ContinuesAfter(exit)) return;
        if (Program is { IsTerminated: true })
        {
            Report(_choice.Standing(World.Now));
            return;
        }

        _choice.Advance(World.Now);
        Check();
        if (Proven is { } proven) OnProven(proven);
        if (Unit.HasFallback && _choice.TakeSave() is { } good) Unit.Saved = good;
        if (_choice.Wanted is not { } wanted) return;
        if (Program is null && !_choice.IsPausing) Start();
        var mayRestart = Turn?.Step(_choice.TurnNeed) ?? _choice.WantsRestart;
        if (mayRestart || (_choice.MustStop && _checks.Failures < 3))
            World.OnStopForChange?.Invoke(Unit, ValueOf(wanted));
        if (mayRestart || _choice.MustStop) Stop();
        Report(_choice.Standing(World.Now));
    }

    private static string ValueOf(ValueSet values) => values.Variables[0].Value;

    private bool HasPassed(ModelProgram program) =>
        World.Now - program.Began >= Unit.Trial && (!Unit.IsRolling || _checks.HasSucceeded);

    private bool RunsLatest() =>
        _running!.Variables.SequenceEqual([("V", Seen?.ValueText ?? ""), ("L", $"{Local.Version}")]);

    /// <summary>A check of a healthy program may fail twice.</summary>
    private void Check()
    {
        if (_check is var (end, succeeds) && World.Now >= end)
        {
            (_check, _checks) = (null, (_checks.Failures + (succeeds ? 0 : 1), succeeds));
            _choice.OnCheck(succeeds ? null : "the check exited with 22", World.Now);
            _choice.Advance(World.Now);
            if (_checks.Failures == 3)
                World.Count(_choice.MustStop ? "stops for a check" : "unhealthy programs that run on");
            if (_choice.MustStop)
                (Unit.Saved?.HasVariablesOf(_running)).ShouldBe(false, "a check has stopped the only values");
        }

        if (_choice.TakeCheck(World.Now) is null) return;
        (_check is null && !_checks.HasSucceeded).ShouldBeTrue("checks overlap, or go on after a success");
        var isFlaky = _checks.Failures < 2 && World.Every(seconds: 3);
        _check = (World.Now + (Program!.IsWell ? default : World.Seconds(0, 5)), Program.IsWell && !isFlaky);
    }

    private void OnProven(string value)
    {
        _passed = value;
        if (RunsLatest()) (FailedWith, _failures) = (null, default);
    }

    private void Start()
    {
        var defers = _running is null && Unit.Saved is not null && Turn?.IsTaken() == true;
        (_running, _check, _checks) = (_choice.Start(defers), null, default);
        if (defers) World.Count("starts during another's turn");
        if (defers) Unit.Saved!.HasVariablesOf(_running).ShouldBeTrue("it starts with its copy");
        var value = ValueOf(_running);
        _choice.OnRunning(World.Now);
        World.Tell($"{Unit} starts with {value}");
        Program = new ModelProgram(World, Unit.Traits, value, Unit.Trial, isJob: false);
        if (_failures.Count == 0 || !RunsLatest()) return;
        World.Count("second attempts");
        _failures.Count.ShouldBe(1, "a second failure rejects the values");
        (World.Now - _failures.At).ShouldBeGreaterThanOrEqualTo(TimeSpan.FromSeconds(3), "the pause");
    }

    private void Stop()
    {
        _choice.OnStopping();
        Turn?.Step(_choice.TurnNeed);
        Program!.Terminate();
    }

    private bool ContinuesAfter(ChildExit exit)
    {
        var program = Program!;
        Program = null;
        if (program.IsTerminated && !_choice.MustStop) return true;
        World.Tell($"{Unit}: the program {exit}");
        var isInTrial = World.Now - program.Began <= Unit.Trial || !HasPassed(program);
        var isChanged = (_passed ?? program.Value) != program.Value;
        var isFailure = !exit.IsSuccess || program.IsTerminated || (isInTrial && isChanged);
        var failsLatest = isFailure && isInTrial && RunsLatest();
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
