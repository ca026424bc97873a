using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

/// <summary>
/// Random histories of submissions, syncs, power cuts and kills, recovery included; what was reported durable must come back, and nothing else.
/// </summary>
[TestFixture]
internal sealed class WalCrashTests
{
    /// <summary>Together the stories must meet what they are for.</summary>
    [TestCaseSource(typeof(StorageSeeds), nameof(StorageSeeds.Counts))]
    public void Durable_records_are_recovered_after_any_power_cut(int seeds)
    {
        long cuts = 0, recoveryCuts = 0, torn = 0, recycled = 0, lost = 0;
        for (var seed = StorageSeeds.First; seed < StorageSeeds.First + (ulong)seeds; seed++)
        {
            var story = new WalStory(seed);
            try
            {
                story.Run();
            }
            catch (Exception e)
            {
                throw new AssertionException($"seed {seed}: {e.Message}", e);
            }

            cuts += story.PowerCuts;
            recoveryCuts += story.PowerCutsInRecovery;
            torn += story.TornTails;
            recycled += story.RecycledSegments;
            lost += story.LostRecords;
        }

        TestContext.Out.WriteLine(
            $"{seeds} seeds: {cuts} power cuts, {recoveryCuts} in recovery, {torn} torn tails, {recycled} segments recycled, {lost} records lost");
        cuts.ShouldBeGreaterThan(seeds);
        recoveryCuts.ShouldBeGreaterThan(seeds / 3);
        torn.ShouldBeGreaterThan(seeds / 12);
        recycled.ShouldBeGreaterThan(seeds);
        lost.ShouldBeGreaterThan(seeds);
    }

    [Test]
    public void A_seed_replays_exactly()
    {
        var first = new WalStory(42);
        var second = new WalStory(42);
        first.Run();
        second.Run();
        second.Fingerprint.ShouldBe(first.Fingerprint);
    }
}
