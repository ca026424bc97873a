using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>All nodes end at once, and only one comes back.</summary>
[TestFixture]
internal sealed class LoneStartTests
{
    private const long Millisecond = 1_000_000;
    private const int Keys = 30;

    [Test]
    public void It_shows_what_it_had_applied_a_second_before([Values] bool powerFails, [Range(1, 3)] int survivor)
    {
        using var cluster = new SimCluster((ulong)survivor).Led();
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Put(1 + (i % 3), $"key{i}", $"value{i}")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(1_300 * Millisecond);
        for (var node = 1; node <= 3; node++)
        {
            if (powerFails) cluster.Crash(node);
            else cluster.Kill(node);
        }

        cluster.Restart(survivor);
        cluster.World.RunFor(500 * Millisecond);
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Get(survivor, $"key{i}", ReadConsistency.Nearest)).Value.ShouldBe($"value{i}");
    }

    /// <summary>Their timestamps continue the log, whose last entry is a minute old.</summary>
    [Test]
    public void The_age_of_its_detached_writes_counts_from_when_it_took_them()
    {
        using var cluster = new SimCluster(4).Led();
        cluster.Await(cluster.Put(1, "key", "old")).Type.ShouldBe(FrameType.WriteReply);
        for (var node = 1; node <= 3; node++) cluster.Kill(node);
        cluster.World.RunFor(60_000 * Millisecond);
        cluster.Restart(1);
        cluster.World.RunFor(5_000 * Millisecond);
        cluster.Await(cluster.Put(1, "key", "new", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.World.RunFor(3_000 * Millisecond);
        cluster[1].Report().DetachedOldestMs.ShouldBeInRange(2_000ul, 3_100ul);
    }
}
