using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>Deploys and faults among units that take turns, and have a check.</summary>
/// <remarks>
/// ONE DOWN: at most one instance is stopped for a change, and has not yet passed a trial.
/// HALT: a series of bad changes stops at most one running instance.
/// ARRIVES: once the faults end and the values are good, all run them, and the key is free.
/// UNDO: no good change is undone. A bad one is, if nothing else goes wrong.
/// </remarks>
internal sealed class RollingRun(FleetWorld world)
{
    private const string Fatal = "bad-fatal";

    private static readonly TimeSpan s_faultsEnd = TimeSpan.FromSeconds(300);
    private static readonly TimeSpan s_end = s_faultsEnd + TimeSpan.FromSeconds(1_800);

    private readonly List<ModelUnit> _units = [];

    /// <summary>The units that were stopped for a change while they served, and have not passed since.</summary>
    private readonly HashSet<ModelUnit> _hurt = [];

    /// <summary>The bad values since the last good one, and the running instance that they have stopped.</summary>
    private (List<string> Values, ModelUnit? Victim) _series = ([], null);

    private ModelDeploy? _deploy;
    private string _awaited = "";
    private bool _hasLostHost;

    /// <summary>Instances under one host name, as on a laptop. They are not restarted.</summary>
    private bool _hasNamesakes;

    public void Run()
    {
        _hasNamesakes = world.Random.Next(5) == 0;
        for (var number = world.Pick(2, 3, 5); number > 0; number--) _units.Add(NewUnit(number));
        world.OnStopForChange = OnStopForChange;
        world.Put("good");
        try
        {
            while (world.Now < s_faultsEnd)
            {
                Step();
                Disturb();
            }

            Recover();
        }
        catch (ShouldAssertException failure)
        {
            throw new InvalidOperationException($"{failure.Message}\n{world.Story}", failure);
        }
    }

    private ModelUnit NewUnit(int number)
    {
        var unit = (Trial: world.Seconds(2, 6), IsWatch: world.Pick(false, false, false, true));
        var traits = new ProgramTraits(
            world.Pick(Enum.GetValues<Symptom>()), world.Pick(false, false, true), world.Pick(false, false, true));
        return new(world, _hasNamesakes ? "" : "shop.service", _hasNamesakes ? "laptop" : $"host{number}")
        {
            IsRolling = true,
            KeepsHostName = true,
            Restart = RestartPolicy.Always,
            RestartPause = world.Seconds(0.5, 1),
            HasStartLimit = false,
            HasFallback = _hasNamesakes || world.Pick(false, true, true),
            PidNamespace = $"pid:[{world.Pick(0, number)}]",
            Trial = unit.Trial,
            IsWatch = unit.IsWatch,
            Traits = unit.IsWatch ? traits : traits with
            {
                StartTime = world.Seconds(0, 0, 3, 9),

                // After a restart of kvctl, a late clean exit looks like that of a worker which recycles itself.
                Lifetime = ((traits.IsWrapped ? 1 : world.Pick(1, 3)) * unit.Trial) - FleetWorld.Tick,
            },
        };
    }

    private void Step()
    {
        if (world.Now >= s_end)
            throw new ShouldAssertException($"ARRIVES: the turn is with {world.Key.Holder}; {_awaited}");
        world.Advance();
        foreach (var unit in _units)
        {
            unit.Step();
            if (unit.Running?.Proven is { } value && !FleetWorld.IsBad(value)) _hurt.Remove(unit);
            if (unit.Running?.Program?.Value.StartsWith(Fatal, StringComparison.Ordinal) != true) continue;
            world.Count("values that kill their host");
            unit.Reboot(world.Seconds(5, 60));
        }

        if (_deploy?.Step() is not { } previous) return;
        Put(previous);
        _deploy = null;
    }

    private void OnStopForChange(ModelUnit unit, string next)
    {
        world.Tell($"{unit} is stopped for {next}");
        world.Count(unit.IsWatch ? "turns of a watch" : "turns of exec");
        var wasWell = unit.IsWatch || unit.Running!.Program!.IsWell;
        if (wasWell && unit.Running!.Proven is not null) _hurt.Add(unit);
        _hurt.Count.ShouldBeLessThanOrEqualTo(1, "ONE DOWN");
        if (wasWell && _series.Values.Contains(next)) (_series.Victim ??= unit).ShouldBe(unit, "HALT");
    }

    private void Put(string value)
    {
        if (FleetWorld.IsBad(value)) _series.Values.Add(value);
        else _series = ([], null);
        world.Put(value);
    }

    private void Deploy(string kind) =>
        _deploy = new ModelDeploy(world, _units, () => Put($"{kind}{world.Versions.Count}"));

    private void Disturb()
    {
        var unit = world.Pick([.. _units]);
        if (world.Every(seconds: 30))
            Deploy(world.Pick("good", "good", "good", "bad", "bad", _hasNamesakes ? "bad" : Fatal));
        if (world.Every(seconds: 150)) Put(world.Latest.ValueText);
        if (world.Every(seconds: 50)) Cut(unit, world.Seconds(2, 15, 40));
        if (world.Every(seconds: 200)) _units.ForEach(each => Cut(each, TimeSpan.FromSeconds(20)));
        if (world.Every(seconds: 150) && !unit.IsWatch) unit.Local++;
        if (world.Every(seconds: 200) && !unit.IsWatch) unit.IsEmptied = true;
        if (world.Every(seconds: 200)) unit.IsDenied = !unit.IsDenied;
        if (world.Every(seconds: 200)) world.Key.Restore();
        if (world.Every(seconds: 10) && unit.Running is ModelExec { HasAttemptToSpare: true } exec)
            exec.Program!.Crash();
        if (world.Every(seconds: 30) && !_hasNamesakes) Restart(unit);
        if (world.Key.Holder is { } holder) Overrule(holder);
    }

    private void Cut(ModelUnit unit, TimeSpan time)
    {
        world.Tell($"{unit} is cut off for {time.TotalSeconds} s");
        if (!unit.IsCut) unit.CutNoticedAt = world.Now + world.Seconds(0, 2);
        unit.CutUntil = world.Now + time;
    }

    private void Restart(ModelUnit unit)
    {
        world.Tell($"{unit} is restarted");
        if (world.Pick(false, true)) Cut(unit, world.Seconds(15, 25));
        if (world.Pick(false, true))
        {
            unit.Reboot(world.Seconds(3, 40));
            return;
        }

        unit.Stop();
        unit.Repair();
    }

    /// <summary>An operator deletes the key: the holder's host is gone for good, or it serves with its copy.</summary>
    private void Overrule(ModelUnit holder)
    {
        if (holder.Running is null && _units.Count > 2 && world.Every(seconds: 50))
        {
            world.Count("lost hosts");
            _hasLostHost = true;
            _units.Remove(holder);
            _hurt.Remove(holder);
            world.Key.Forget(holder);
        }
        else if (holder.Running is { State: ServiceState.Rejected, Proven: not null } && !holder.IsCut
            && world.Key.IsQuiet
            && world.Every(seconds: 20))
        {
            world.Count("overruled halts");
            world.Key.Delete();
        }
        else
        {
            return;
        }

        world.Tell("an operator deletes the turn");
        _series.Victim = null;
    }

    /// <summary>A good change arrives, despite an unrelated crash. Then a bad one is undone.</summary>
    private void Recover()
    {
        (world.HasFaults, _deploy) = (false, null);
        foreach (var unit in _units) unit.IsDenied = false;
        if (FleetWorld.IsBad(world.Latest.ValueText)) Put("repaired");
        AwaitArrival();
        foreach (var unit in _units) unit.IsEmptied = false;

        // A lost host that has failed once with the records blocks their confirmation.
        if (_hasLostHost) Put("without the host");
        if (_hasLostHost) AwaitArrival();
        AwaitConfirmation();
        Deploy("last");
        var unlucky = _units.Find(unit => !unit.IsWatch);
        while (unlucky is not null && unlucky.Running is not ModelExec { HasAttemptToSpare: true }) Step();
        unlucky?.Running!.Program!.Crash();
        AwaitArrival();
        AwaitConfirmation();

        // Only an operator ends a run of a watch that hangs.
        if (_units.Exists(unit => unit is { IsWatch: true, Traits.Symptom: Symptom.Hangs })) return;
        Deploy("bad");
        while (_deploy is not null) Step();
        world.Count("undos without a fault");
        AwaitArrival();
        AwaitConfirmation();
    }

    private void AwaitArrival()
    {
        do Step();
        while (!_units.TrueForAll(unit => !unit.IsCut && unit.Running?.Proven == world.Latest.ValueText)
            || world.Key is not { Record: null, IsQuiet: true });
    }

    private void AwaitConfirmation()
    {
        var wait = new ModelWait(world, _units, new(FleetWorld.Source.Prefix, _units.Count, IgnoresLost: true));
        for (; wait.Ask() is { IsConfirmed: false } verdict; Step())
            _awaited = string.Join(
                ", ", verdict.Services.Select(row => $"{row.Report.Process.Host} {row.State} {row.Problem}"));
    }
}
