using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>Random work on an engine beside a model that remembers every entry, with crashes, reopening, snapshots and drops.</summary>
internal sealed class EngineModelTests
{
    [TestCaseSource(typeof(StorageSeeds), nameof(StorageSeeds.Counts))]
    public void Random_work_agrees_with_the_model(int seeds)
    {
        var tally = ForEachSeed(seeds, crashes: false, steps: 60);
        tally.Crashes.ShouldBe(0);
    }

    [TestCaseSource(typeof(StorageSeeds), nameof(StorageSeeds.Counts))]
    public void After_a_power_cut_everything_durable_is_there_and_nothing_else(int seeds)
    {
        var tally = ForEachSeed(seeds, crashes: true, steps: 45);
        tally.Crashes.ShouldBeGreaterThan(seeds);
        tally.CrashesWhileOpening.ShouldBeGreaterThan(seeds / 20);
    }

    [Test]
    public void A_seed_replays_exactly()
    {
        var fingerprints = Enumerable.Range(0, 2).Select(_ =>
        {
            using var story = new EngineStory(42, crashes: true, new EngineTally());
            story.Run(100);
            return story.Fingerprint;
        }).ToList();
        fingerprints[1].ShouldBe(fingerprints[0]);
    }

    /// <summary>All runs together must have got to the interesting parts: a model test that never does proves nothing.</summary>
    private static EngineTally ForEachSeed(int seeds, bool crashes, int steps)
    {
        var tally = new EngineTally();
        for (var seed = StorageSeeds.First; seed < StorageSeeds.First + (ulong)seeds; seed++)
        {
            try
            {
                using var story = new EngineStory(seed, crashes, tally);
                story.Run(steps);
            }
            catch (Exception e)
            {
                throw new AssertionException($"seed {seed}: {e.Message}", e);
            }
        }

        TestContext.Out.WriteLine($"{seeds} seeds: {tally}");
        tally.Flushes.ShouldBeGreaterThan(seeds);
        tally.Compactions.ShouldBeGreaterThan(seeds);
        tally.Installs.ShouldBeGreaterThan(seeds / 50);
        tally.Drops.ShouldBeGreaterThan(seeds / 10);
        tally.Reopenings.ShouldBeGreaterThan(seeds / 10);
        tally.PinnedScans.ShouldBeGreaterThan(seeds / 10);
        return tally;
    }
}
