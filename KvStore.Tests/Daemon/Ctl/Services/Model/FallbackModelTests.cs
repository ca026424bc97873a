using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;

namespace KvStore.Tests.Daemon.Ctl.Services.Model;

/// <summary>The fallback file, and the reported states. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.</summary>
[Parallelizable]
internal sealed class FallbackModelTests
{
    [Test]
    public void A_start_runs_the_good_values_of_the_cluster_or_else_the_last_proven_ones() => _ = SeededRuns.Check(
        nameof(FallbackModelTests), defaultSeeds: 60, (seed, count) =>
        {
            using var world = new ServiceWorld(seed, what => count(what, 1));
            new FallbackRun(world).Check();
        },
        "healthy starts", "starts in an outage", "returns after a trial", "starts without an override", "kept prefixes",
        "second attempts", "rejections", "attempts after a rewrite", "repeated saves", "jobs beside a proven file",
        "jobs in an outage", "sure refusals", "other refusals", "new clusters", "Current", "Rejected", "Behind",
        "overrides that are empty again");
}
