using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>The process of a primary is paused. Its connections stay open, so only its missing heartbeats show it.</summary>
internal sealed class HungPrimaryTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void Requests_sent_to_it_end_when_it_counts_as_down([Range(1, 4)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        cluster.Await(cluster.Put(1, Key, "before")).Type.ShouldBe(FrameType.WriteReply);
        var primary = cluster.LeaderOf(Key);
        var asked = primary == 1 ? 2 : 1;
        cluster.SchedulerOf(primary).Pause();
        var write = cluster.Put(asked, Key, "in flight", timeoutMs: 10_000);
        var read = cluster.Get(asked, Key);

        cluster.World.RunUntil(() => write.IsDone && read.IsDone, 3 * Second).ShouldBeTrue("it has a successor by then");
        write.Error!.Outcome.ShouldBe(Outcome.Unknown);
        read.Value.ShouldBe("before", "a read is asked again");
    }
}
