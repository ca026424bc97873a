using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>Deploys to programs as they really behave. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.</summary>
[Slow]
internal sealed class FleetModelTests
{
    [Test]
    public void Status_0_is_never_said_of_a_dead_service_and_comes_once_the_faults_end() => _ = SeededRuns.Check(
        nameof(FleetModelTests), defaultSeeds: 1_000,
        (seed, count) => new FleetRun(new FleetWorld((int)seed, what => count(what, 1))).Run(),
        [
            .. Enum.GetNames<Symptom>(), "confirmed among faults", "failures that end a wait", "returns to the copy",
            "second attempts", "start limits", "kills after SIGTERM", "stalled runs", "waived losses", "strays",
            "unrelated crashes",
        ]);

    [Test]
    public void A_change_stops_one_instance_at_a_time_and_a_bad_one_reaches_only_one() => _ = SeededRuns.Check(
        nameof(FleetModelTests), defaultSeeds: 1_000,
        (seed, count) => new RollingRun(new FleetWorld((int)seed, what => count(what, 1))).Run(),
        "turns of exec", "turns of a watch", "lost replies", "restored turns", "lost hosts", "overruled halts", "undos",
        "undos without a fault", "values that kill their host", "stops for a check", "unhealthy programs that run on",
        "second attempts", "checks that flap");

    [Test]
    public void A_good_change_is_confirmed_and_all_instances_recover_from_a_bad_one() => _ = SeededRuns.Check(
        nameof(FleetModelTests), defaultSeeds: 1_000,
        (seed, count) => new DeployRun(new FleetWorld((int)seed, what => count(what, 1))).Run(),
        [.. Enum.GetNames<DeployEvent>(), .. Enum.GetNames<Symptom>(), "containers with one host name"]);
}
