using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>Engine and WAL as a node uses them: what was durable in the log is there after any power cut, in tables or in the log.</summary>
internal sealed class DurabilityTests
{
    [TestCaseSource(typeof(StorageSeeds), nameof(StorageSeeds.Counts))]
    public void Nothing_durable_is_lost_between_flushes_and_recycled_segments(int seeds)
    {
        var tally = new DurableTally();
        for (var seed = StorageSeeds.First; seed < StorageSeeds.First + (ulong)seeds; seed++)
        {
            try
            {
                using var story = new DurableStory(seed);
                story.Run(90);
                tally += story.Tally;
            }
            catch (Exception e)
            {
                throw new AssertionException($"seed {seed}: {e.Message}", e);
            }
        }

        TestContext.Out.WriteLine($"{seeds} seeds: {tally}");
        tally.PowerCuts.ShouldBeGreaterThan(seeds);
        tally.PowerCutsWhileOpening.ShouldBeGreaterThan(seeds / 2);
        tally.Stops.ShouldBeGreaterThan(seeds / 10);
        tally.Installs.ShouldBeGreaterThan(seeds / 2);
        tally.Flushes.ShouldBeGreaterThan(seeds);
        tally.SegmentsRecycled.ShouldBeGreaterThan(seeds / 2);
        tally.RecordsLost.ShouldBeGreaterThan(seeds);
        tally.LogsRestarted.ShouldBeGreaterThan(seeds / 50);
    }
}
