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

    private (string, int) _shown;
    private WireRevision _revision;
    private ValueSet? _running;

    /// <summary>The check that runs: when it ends, and whether it succeeds.</summary>
    private (TimeSpan End, bool Succeeds)? _check;

    /// <summary>The failed checks in a row, and the times of this run's first and last success.</summary>
    private (int Failures, TimeSpan? First, TimeSpan? Last) _checks;

    private bool _hasPassed;
    private bool _isStoppedForCheck;

    public ModelExec(FleetWorld world, ModelUnit unit, ServiceProcess process) : base(world, unit, process)
    {
        _choice = new ValueChoice(unit.Trial, world.Random) { HasCheck = unit.IsRolling, TakesTurns = unit.IsRolling };
        if (unit.Saved is not { } saved) return;
        _choice.OnLoaded(new ValueSet(saved.Records, saved.Variables), isProven: true, unit.SavedStartTime);
        _passed = ValueOf(saved);
        if (unit is { IsCut: true, IsRolling: true } && world.Pick(false, true)) ReadStale(saved.Records[0][0]);
    }

    public override string? Proven =>
        _hasPassed && Program is { IsTerminated: false, Exit: null } program ? program.Value : null;

    /// <summary>Whether a crash now would be the first failure of values that differ from the good ones.</summary>
    public bool HasAttemptToSpare => _failures.Count == 0 && Program is { IsWell: true } && !_hasPassed
        && RunsLatest() && _choice.Saved?.HasVariablesOf(_running) == false
        && !(Unit.Traits.IsWrapped && HasServedTrial(Program));

    public override void Interrupt()
    {
        base.Interrupt();
        _choice.OnStopping();
        Turn?.Step(_choice.TurnNeed);
    }

    protected override void OnWatch(bool isStale)
    {
        if (Seen is not { } record) return;
        if (!_shown.Equals((record.ValueText, Local.Version))) _failures = default;
        _shown = (record.ValueText, Local.Version);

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
            Report(_choice.Standing());
            return;
        }

        Check();
        _choice.Advance(World.Now);
        if (_choice.TakeQuestion())
            _choice.OnOthers(Unit.IsCut ? null : new(Process, [FleetWorld.Source], World.Reports()));
        if (Program is not null && _choice.HasPassed) OnPassed(Program);
        if (_choice.TakeSave() is { } good && Unit.HasFallback)
            (Unit.Saved, Unit.SavedStartTime) = (good, _choice.StartTime);
        if (_choice.Wanted is not { } wanted) return;
        if (Program is null && !_choice.IsPausing) Start();
        var wantsRestart = _choice.WantsRestart;
        var mayRestart = Turn?.Step(_choice.TurnNeed) ?? true;
        if (_choice.DecideStop(mayRestart, "") is not null) Stop(wantsRestart, ValueOf(wanted));
        Report(_choice.Standing());
        if (State == ServiceState.Current) _checks.Failures.ShouldBe(0, "it is current, but its last check has failed");
    }

    private static string ValueOf(ValueSet values) => values.Variables[0].Value;

    /// <summary>From then on, a clean exit may be that of a worker.</summary>
    private bool HasServedTrial(ModelProgram program) =>
        World.Now - (Unit.IsRolling ? _checks.First : program.Began) >= Unit.Trial - FleetWorld.Tick;

    private bool RunsLatest() =>
        _running!.Variables.SequenceEqual([("V", Seen?.ValueText ?? ""), ("L", $"{Local.Version}")]);

    /// <summary>A check of a program that serves may fail twice in a row.</summary>
    private void Check()
    {
        if (_check is var (end, succeeds) && World.Now >= end)
        {
            _check = null;
            _checks = succeeds ? (0, _checks.First ?? World.Now, World.Now)
                : (_checks.Failures + 1, _checks.First, _checks.Last);
            _choice.OnCheck(succeeds ? null : "the check exited with 22", World.Now);
            if (_checks.Failures > 0 && _choice.Standing().State == ServiceState.Rejected && RunsLatest())
                World.Count("unhealthy programs that run on");
        }

        if (_choice.TakeCheck(World.Now) is null) return;
        _check.ShouldBeNull("checks overlap");
        var flaps = _checks is { First: not null, Failures: < 2 } && World.Every(seconds: 3);
        var serves = Program!.Serves && !Unit.IsSick && World.Now >= World.ChecksFailUntil;
        if (flaps && serves) World.Count("checks that flap");
        _check = (World.Now + (Program.Serves ? default : World.Seconds(0, 5)), serves && !flaps);
    }

    private void OnPassed(ModelProgram program)
    {
        if (!_hasPassed)
        {
            var served = Unit.IsRolling ? _checks.Last - _checks.First : World.Now - program.Began;
            (served >= Unit.Trial).ShouldBeTrue("a trial lasts from a success to a success");
        }

        (_hasPassed, _passed) = (true, program.Value);
        if (RunsLatest()) FailedWith = null;
    }

    private void Start()
    {
        var defers = _choice.MayDefer && Turn?.IsTaken() == true;
        (_running, _check, _checks) = (_choice.Start(defers), null, default);
        _hasPassed = _isStoppedForCheck = false;
        if (defers) World.Count("starts during another's turn");
        if (defers) _choice.Saved!.HasVariablesOf(_running).ShouldBeTrue("it starts with its copy");
        var value = ValueOf(_running);
        _choice.OnRunning(World.Now);
        World.Tell($"{Unit} starts with {value}");
        Unit.Starts.Add(value);
        Program = new ModelProgram(World, Unit.Traits, value, Unit.Trial, isJob: false);
        if (_failures.Count == 0 || !RunsLatest()) return;
        World.Count("second attempts");
        _failures.Count.ShouldBe(1, "a second crash, or a failed check, rejects the values");
        (World.Now - _failures.At).ShouldBeGreaterThanOrEqualTo(TimeSpan.FromSeconds(3), "the pause");
    }

    private void Stop(bool isForChange, string next)
    {
        _isStoppedForCheck = !isForChange;
        if (isForChange)
        {
            if (Turn is not null) next.ShouldBe(World.Latest.ValueText, "it stops for values that are gone");
            World.OnStopForChange?.Invoke(Unit, next);
        }
        else
        {
            World.Count("stops for a check");
            (_checks.Failures >= 3 && !_hasPassed).ShouldBeTrue("a check has stopped a program that works");
            (_choice.Saved?.HasVariablesOf(_running)).ShouldBe(false, "a check has stopped the only values");
        }

        Turn?.Step(_choice.TurnNeed);
        Program!.Terminate();
    }

    private bool ContinuesAfter(ChildExit exit)
    {
        var (program, copy) = (Program!, _choice.Saved);
        Program = null;
        var ending = _choice.OnExit(exit, World.Now);
        if (program.IsTerminated && !_isStoppedForCheck) return ending is null;
        World.Tell($"{Unit}: the program {exit}");

        // DeployRun checks which crashes after a trial's length lead back to the previous values.
        var isTried = ending is null || !(_hasPassed || (exit.IsSuccess && HasServedTrial(program)));
        var isChanged = (_passed ?? program.Value) != program.Value || (_hasPassed && isTried);
        var isFailure = !exit.IsSuccess || program.IsTerminated || (isTried && isChanged);
        var failsLatest = isFailure && isTried && RunsLatest();
        if (failsLatest) (FailedWith, _failures) = (Seen, (_isStoppedForCheck ? 2 : _failures.Count + 1, World.Now));
        if (failsLatest && copy is not null && ValueOf(copy) != program.Value)
        {
            World.Count("returns to the copy");
            (ending is null && !_choice.IsPausing && copy.HasVariablesOf(_choice.Wanted))
                .ShouldBeTrue("it returns to its copy at once");
        }

        if (ending is null) return true;
        Report(_choice.Standing());
        End(exit.Code, ending.State!.Value, isFailure);
        return false;
    }
}
