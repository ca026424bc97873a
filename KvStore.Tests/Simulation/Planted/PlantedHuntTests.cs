using KvStore.Tests.Harness;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>
/// Hunts a planted bug of each part, and those whose files have changed last.
/// <c>./build.sh simulate --planted</c> hunts all.
/// </summary>
[TestFixture]
[Slow]
[TimeLimit(40 * 60)]
internal sealed class PlantedHuntTests
{
    private const int Seeds = 60;

    private const int Chosen = 12;

    /// <summary>Each is found within <see cref="Seeds"/>.</summary>
    private static readonly string[] Hunted =
        ["acked-by-everybody", "follower-acks-unsynced", "recycle-last-vote", "resend-after-break", "revoke-deletes-detached", "trimming-unnoticed"];

    /// <summary>These tests need real time or racing threads, which a hunt at idle priority does not give them.</summary>
    private static readonly string[] RealTimeStories =
    [
        "EngineStressTests", "HolderTimeTests", "Storage.SnapshotTests", ".UndoModelTests.",
        "Concurrent_listings_find_each_new_directory",
    ];

    [Test]
    public void The_simulation_finds_planted_bugs_and_nothing_without_them()
    {
        var bugs = PlantedCatalogue.All.Where(bug => Hunted.Contains(bug.Name)).ToList();
        bugs.Count.ShouldBe(Hunted.Length);
        var told = PlantedCatalogue.All.Where(bug => bug.Story is not null && !RealTimeStories.Contains(bug.Story));
        bugs = [.. bugs.Union(PlantedChoice.NearestTo(PlantedChoice.ChangedFiles(), told).Take(Chosen))];
        var report = new StringWriter();
        var isRight = PlantedHunt.Run(bugs, Seeds, first: 1, threads: Environment.ProcessorCount, report);
        TestContext.Out.WriteLine(report);
        isRight.ShouldBeTrue($"again: ./build.sh simulate --seeds {Seeds} --planted {string.Join(',', bugs)}\n{report}");
    }
}
