using KvStore.Core.Rollouts;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>
/// Changes, faults and waits among a few units. Then the faults end, and a good change must be confirmed.
/// </summary>
internal sealed class FleetRun(FleetWorld world)
{
    private static readonly TimeSpan s_faultsEnd = TimeSpan.FromSeconds(240);
    private static readonly TimeSpan s_end = s_faultsEnd + TimeSpan.FromSeconds(150);

    private readonly List<ModelUnit> _units = [];

    public void Run()
    {
        var hasContainers = world.Pick(false, false, true);
        for (var number = world.Pick(2, 3, 4); number > 0; number--)
        {
            // The hosts differ only after the first dot of their names.
            var name = hasContainers ? "" : world.Pick("shop.service", "shop.service", "mail.service");
            _units.Add(new ModelUnit(world, name, $"app.site{number}.example.com"));
        }

        world.Put("good");
        try
        {
            RunFaults();
            Recover(hasContainers);
        }
        catch (ShouldAssertException failure)
        {
            throw new InvalidOperationException($"{failure.Message}\n{world.Story}", failure);
        }
    }

    private void RunFaults()
    {
        var wait = AnyWait();
        while (world.Now < s_faultsEnd)
        {
            if (world.Every(seconds: 50)) world.Put($"{world.Pick("good", "bad")}{world.Versions.Count}");
            foreach (var unit in _units) Disturb(unit);
            Step();
            var verdict = wait.Ask();
            if (verdict.IsFinal)
                world.Count(verdict.IsConfirmed ? "confirmed among faults" : "failures that end a wait");
            if (verdict.IsFinal || world.Every(seconds: 30)) wait = AnyWait();
        }
    }

    private ModelWait AnyWait()
    {
        var names = _units.Select(unit => unit.Name).Distinct()
            .Where(name => name is not "" && world.Pick(false, true));
        var goal = new RolloutGoal(FleetWorld.Source.Prefix, world.Pick<int?>(null, null, 2), world.Pick(false, true))
        {
            Names = world.Pick(false, true) ? [.. names] : [],
        };
        return new ModelWait(world, _units, goal);
    }

    private void Disturb(ModelUnit unit)
    {
        if (world.Every(seconds: 300)) Tell("is cut off", () => unit.CutUntil = world.Now + world.Seconds(5, 40, 90));
        if (world.Every(seconds: 300)) Tell("is killed", unit.Kill);
        if (world.Every(seconds: 400)) Tell("is stopped", unit.Stop);
        if (world.Every(seconds: 300) && !unit.IsWatch) Tell("crashes", () => unit.Running?.Program?.Crash());
        if (world.Every(seconds: 90)) Tell("is repaired", unit.Repair);
        if (!world.Every(seconds: 200)) return;
        Tell("is restarted", unit.Stop);
        unit.Repair();

        void Tell(string what, Action fault)
        {
            world.Tell($"{unit} {what}");
            fault();
        }
    }

    /// <summary>One unit also has an unrelated crash in its trial of the last change.</summary>
    private void Recover(bool hasContainers)
    {
        world.HasFaults = false;
        world.Put("good");
        foreach (var unit in _units) unit.CutUntil = default;
        while (!_units.TrueForAll(unit => unit.Running?.Proven == "good"))
        {
            foreach (var unit in _units.Where(unit => unit.Running is null)) unit.Repair();
            Step();
        }

        world.Put("last");
        var unlucky = _units.Find(unit => unit is { HasFallback: true, IsWatch: false });
        var wait = new ModelWait(
            world, _units, new(FleetWorld.Source.Prefix, _units.Count, IgnoresLost: hasContainers));
        for (; wait.Ask() is { IsConfirmed: false } verdict; Step())
        {
            verdict.IsFinal.ShouldBeFalse("a good change has failed");
            if (unlucky?.Running?.Program is not { Value: "last" } program) continue;
            world.Count("unrelated crashes");
            program.Crash();
            unlucky = null;
        }
    }

    private void Step()
    {
        world.Now.ShouldBeLessThan(s_end, "status 0 never comes");
        world.Advance();
        foreach (var unit in _units) unit.Step();
    }
}
