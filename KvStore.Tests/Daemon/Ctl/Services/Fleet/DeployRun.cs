using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Data.Deploys;
using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>What happens beside a deploy.</summary>
internal enum DeployEvent
{
    /// <summary>The checks fail for 5 s of a trial, and for ten minutes after the rollout.</summary>
    DatabaseOutages,

    UnrelatedCrash,
    UndoAndRedo,

    /// <summary>The value changes again and again, each time within a trial.</summary>
    FrequentChanges,

    /// <summary>The holder of the turn is stopped for good, and a new host replaces it.</summary>
    Replacement,

    /// <summary>The first instance fails its check for a while, soon after its trial.</summary>
    LateSickness,

    BadValue,
    LateCrash,

    /// <summary>A bad value halts the rollout, and then instances restart.</summary>
    RestartsInHalt,

    /// <summary>The change breaks only a service that the deploy does not name.</summary>
    BrokenNeighbour,
}

/// <summary>One deploy with the default trial and a check. Unlike in the other runs, its result is certain.</summary>
internal sealed class DeployRun(FleetWorld world)
{
    private static readonly TimeSpan s_trial = TimeSpan.FromSeconds(10);

    private readonly DeployEvent _event = world.Pick(Enum.GetValues<DeployEvent>());
    private readonly List<ModelUnit> _units = [];
    private ModelDeploy? _deploy;
    private Action? _everyTick;

    private IEnumerable<string> Served => _units.Select(unit => unit.Running?.Proven ?? "");

    public void Run()
    {
        world.HasFaults = false;
        world.Count($"{_event}");
        world.Put("good");
        try
        {
            AddUnits();
            Until(() => Served.All(value => value == "good") && !ModelDeploy.BaselineOf(world).IsSettling);
            world.Now.ShouldBeLessThan((2 * _units[0].Traits.StartTime) + (2 * s_trial), "all start together");
            Pass(_units[0].Traits.IsWrapped ? 150 : world.Pick(0, 100));
            foreach (var unit in _units) unit.Starts.Clear();
            if (_event >= DeployEvent.BadValue) DeployBadValue();
            else if (_event == DeployEvent.FrequentChanges) ChangeFrequently();
            else if (_event == DeployEvent.Replacement) ReplaceHolder();
            else DeployGoodValue();
        }
        catch (ShouldAssertException failure)
        {
            throw new InvalidOperationException($"{_event}: {failure.Message}\n{world.Story}", failure);
        }
    }

    private void AddUnits()
    {
        var traits = new ProgramTraits(
            _event == DeployEvent.LateCrash ? Symptom.CrashesLate : world.Pick(Enum.GetValues<Symptom>()),
            world.Pick(false, true), IgnoresSigterm: false)
        {
            StartTime = world.Seconds(0, 0, 10, 45, 90),
            Lifetime = _event == DeployEvent.LateCrash ? world.Seconds(35, 45, 58) : world.Seconds(3, 15, 25, 29),
        };
        var areContainers = _event != DeployEvent.BrokenNeighbour && world.Pick(false, true);
        if (areContainers) world.Count("containers with one host name");
        for (var number = world.Pick(1, 3, 3); number > 0; number--)
            Add(areContainers ? "" : "shop.service", areContainers ? "laptop" : $"host{number}", traits);
    }

    private void Add(string unit, string host, ProgramTraits traits) => _units.Add(new(world, unit, host)
    {
        IsRolling = true,
        IsWatch = false,
        KeepsHostName = true,
        PidNamespace = $"pid:[{world.Random.Next()}]",
        Restart = RestartPolicy.Always,
        RestartPause = TimeSpan.FromSeconds(1),
        HasStartLimit = false,
        HasFallback = _event == DeployEvent.RestartsInHalt || world.Pick(false, true),
        Trial = s_trial,
        Traits = traits,
    });

    private void ChangeFrequently()
    {
        var pause = world.Pick(2, 20);
        for (var end = world.Now + TimeSpan.FromHours(2); _units.Exists(unit => unit.Starts is []); Pass(pause))
        {
            (world.Now < end).ShouldBeTrue("an instance never gets a change");
            _units.Count(unit => !unit.Running!.Program!.Serves).ShouldBeLessThanOrEqualTo(1);
            world.Put($"next{world.Versions.Count}");
        }
    }

    private void ReplaceHolder()
    {
        world.Put("next");
        Until(() => _units.Exists(unit => unit.Starts is not []));
        Add(_units[0].Name, "newcomer", _units[0].Traits);
        foreach (var old in _units[..^1]) old.Stop();
        Until(() => world.Key.Record is null);
        _units[^1].Running!.Proven.ShouldBe("next");
    }

    private void DeployGoodValue()
    {
        var began = world.Now;
        _deploy = new ModelDeploy(world, _units, () => world.Put("next"));
        Until(() => _units.Exists(unit => unit.Running?.Program is { Value: "next", Serves: true }));
        var first = _units.Single(unit => unit.Starts is not []);
        Pass(world.Pick(7, 20));
        if (_event == DeployEvent.DatabaseOutages) world.ChecksFailUntil = world.Now + TimeSpan.FromSeconds(5);
        if (_event == DeployEvent.UnrelatedCrash) Pass(world.Pick(0, 0, 30));
        if (_event == DeployEvent.UnrelatedCrash) first.Running!.Program!.Crash();
        if (_event == DeployEvent.UndoAndRedo) UndoAndRedo();
        if (_event == DeployEvent.LateSickness) Sicken(first);
        Until(() => _deploy.Result is not null);
        _deploy.Result.ShouldBe(DeployResult.Confirmed);
        Until(() => Served.All(value => value == "next") && world.Key.Record is null);
        if (_event != DeployEvent.DatabaseOutages) return;
        var longest = (_units.Count * ((2 * first.Traits.StartTime) + (2 * s_trial))) + (3 * s_trial);
        (world.Now - began).ShouldBeLessThan(longest, "only the first trial is long");
        world.ChecksFailUntil = world.Now + TimeSpan.FromMinutes(10);
        Pass(20);
        _units.ShouldAllBe(unit => unit.Running!.State == ServiceState.Rejected);
        var wait = new ModelWait(world, _units, new(FleetWorld.Source.Prefix));
        Until(() => wait.Ask().IsFinal);
        (world.Now > world.ChecksFailUntil).ShouldBeTrue("the outage has neither failed nor confirmed the values");
        _units.ShouldAllBe(unit => unit.Starts.Count == 1);
    }

    private void Sicken(ModelUnit first)
    {
        Until(() => first.Running!.Proven == "next");
        first.IsSick = true;
        Pass(600);
        _units.Count(unit => unit.Starts is not []).ShouldBeLessThanOrEqualTo(2, "the last instance keeps its values");
        first.IsSick = false;
    }

    /// <summary>The other instances run the old value meanwhile, and that must not confirm them.</summary>
    private void UndoAndRedo()
    {
        world.Put("good");
        Pass(world.Pick(2, 7));
        world.Put("next");
        Until(() => _deploy!.Result is not null);
        Served.ShouldAllBe(value => value == "next");
    }

    private void DeployBadValue()
    {
        if (_event == DeployEvent.RestartsInHalt)
        {
            RestartInHalt();
            return;
        }

        var named = _event == DeployEvent.BrokenNeighbour ? AddNeighbour() : null;
        _deploy = new ModelDeploy(world, _units, () => world.Put("bad"), named);
        Until(() => _deploy.Result is not null);

        // A crash after the last trial is beyond any wait, but each instance recovers.
        if (_event != DeployEvent.LateCrash) _deploy.Result.ShouldBe(DeployResult.Undone);
        Pass(600);
        Served.ShouldAllBe(value => value == "good");
        _units.Where(unit => unit.HasFallback).ShouldAllBe(unit => unit.Saved!.Variables[0].Value == "good");
        if (_event == DeployEvent.LateCrash) return;
        var victim = _units.Where(unit => unit.Starts.Contains("bad")).ShouldHaveSingleItem();
        victim.Starts.Count(value => value == "bad").ShouldBe(victim.Traits.Symptom == Symptom.Hangs ? 1 : 2);
    }

    /// <summary>Adds a service that reports the records as current, whatever they are.</summary>
    private RolloutGoal AddNeighbour()
    {
        var process = new ServiceProcess(1, "host9", "mail.service", "mail", Boot: 1, StartedMs: 0);
        var composer = new ReportComposer(process, [FleetWorld.Source]);
        _everyTick = () =>
        {
            composer.Set(new(ServiceState.Current, [RecordDigest.Of([world.Latest])]));
            world.Receive(composer.Next(world.NowMs));
        };
        Pass(1);
        return new(FleetWorld.Source.Prefix) { Names = ["mail.service"] };
    }

    private void RestartInHalt()
    {
        world.Put("bad");
        Until(() => _units.Exists(unit => unit.Running is { State: ServiceState.Rejected, Proven: "good" }));
        var holder = world.Key.Holder.ShouldNotBeNull();
        foreach (var unit in _units.Where(unit => unit != holder))
        {
            unit.Kill();
            Pass(60);
        }

        _units.Where(unit => unit.Starts.Contains("bad")).ShouldBe([holder]);
        holder.Kill();
        world.Put("repaired");
        Until(() => Served.All(value => value == "repaired") && world.Key.Record is null);
    }

    private void Pass(int seconds)
    {
        var end = world.Now + TimeSpan.FromSeconds(seconds);
        Until(() => world.Now >= end);
    }

    private void Until(Func<bool> holds)
    {
        for (var end = world.Now + TimeSpan.FromMinutes(30); !holds();)
        {
            (world.Now < end).ShouldBeTrue("it never ends");
            world.Advance();
            _everyTick?.Invoke();
            foreach (var unit in _units) unit.Step();
            if (_deploy?.Step() is { } previous) world.Put(previous);
        }
    }
}
