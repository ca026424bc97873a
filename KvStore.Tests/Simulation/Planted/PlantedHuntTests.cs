using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>A planted bug of each part is hunted with every change; <c>./build.sh simulate --planted</c> hunts all.</summary>
[TestFixture]
[Slow]
internal sealed class PlantedHuntTests
{
    private const int Seeds = 60;

    /// <summary>Each is found within <see cref="Seeds"/>.</summary>
    private static readonly string[] Hunted =
        ["acked-by-everybody", "follower-acks-unsynced", "recycle-last-vote", "resend-after-break", "revoke-deletes-detached", "trimming-unnoticed"];

    [Test]
    public void The_simulation_finds_planted_bugs_and_nothing_without_them()
    {
        var bugs = PlantedCatalogue.All.Where(bug => Hunted.Contains(bug.Name)).ToList();
        bugs.Count.ShouldBe(Hunted.Length);
        var report = new StringWriter();
        var isRight = PlantedHunt.Run(bugs, Seeds, first: 1, threads: Environment.ProcessorCount, report);
        TestContext.Out.WriteLine(report);
        isRight.ShouldBeTrue(report.ToString());
    }
}
