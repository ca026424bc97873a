using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>
/// Both followers reboot while their primary lives, and it alone has the fast writes that it has acknowledged meanwhile. The two are a
/// majority and could elect one of themselves; they elect the replica with the longer log.
/// </summary>
[TestFixture]
internal sealed class RebootedFollowersTests
{
    private const long Millisecond = 1_000_000;
    private const string Key = "key";

    /// <param name="awayMs">Below a second the primary still leads when they come back, above it has stepped down.</param>
    /// <param name="reachedAfterMs">The two see each other at once; the primary dials them again after up to a second.</param>
    /// <param name="seed">The seed of the simulation.</param>
    [Test]
    public void Let_the_one_with_the_longer_log_continue([Values(300, 3_000)] int awayMs, [Values(0, 900)] int reachedAfterMs, [Range(1, 4)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(12_000 * Millisecond);
        var primary = cluster.LeaderOf(Key);
        var followers = Enumerable.Range(1, 3).Where(n => n != primary).ToList();
        foreach (var follower in followers) cluster.Crash(follower);
        var writes = Enumerable.Range(0, 20).Select(i => (Key: $"{{{Key}}}{i}", Reply: cluster.Put(primary, $"{{{Key}}}{i}", "value", WriteMode.Fast)))
            .ToList();
        cluster.World.RunFor(awayMs * Millisecond);
        writes.ShouldAllBe(write => write.Reply.Type == FrameType.WriteReply);

        foreach (var follower in followers)
        {
            cluster.Network.Cut(new NodeId((ushort)primary), new NodeId((ushort)follower));
            cluster.Restart(follower);
        }

        cluster.World.RunFor(reachedAfterMs * Millisecond);
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster.Running.Any(node => node.StatusOf(cluster.PartitionOf(Key))!.Read() is { HoldsAllAcknowledged: true }),
            10_000 * Millisecond).ShouldBeTrue();
        cluster.World.RunFor(1_000 * Millisecond);
        writes.Where(write => cluster.Await(cluster.Get(followers[0], write.Key)).Value != "value").Select(write => write.Key).ShouldBeEmpty();
    }
}
