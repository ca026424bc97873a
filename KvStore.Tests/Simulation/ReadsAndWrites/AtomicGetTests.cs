using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>A get of several keys shows each partition at one moment, also while it looks for the next primary.</summary>
[TestFixture]
internal sealed class AtomicGetTests
{
    [Test]
    public void No_get_shows_half_a_batch(
        [Values(ReadConsistency.Quorum, ReadConsistency.Local)] ReadConsistency consistency, [Values] bool hasOtherPartition)
    {
        using var cluster = new SimCluster(1).Led(3_000_000_000);
        cluster.Network.MinDelayNs = 3_000_000;
        var primary = cluster.LeaderOf("{t}");
        int[] others = [.. Enumerable.Range(1, 3).Except([primary])];
        GetKey[] keys = [new("{t}a"u8.ToArray()), new((hasOtherPartition ? "other"u8 : "{t}c"u8).ToArray()), new("{t}b"u8.ToArray())];
        var gets = new List<SimReply>();
        for (var i = 0; i < 1_000; i++)
        {
            if (i == 100) cluster.Kill(primary);
            WriteOperation[] batch = [WriteOperation.Put("{t}a", $"{i}"), WriteOperation.Put("{t}b", $"{i}")];
            cluster.Send(others[i % 2], FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, batch));
            gets.Add(cluster.Send(others[i % 2], FrameType.Get, body => GetRequest.Encode(body, consistency, keys)));
            cluster.World.RunFor(2_000_000);
        }

        var answers = gets.ConvertAll(get => GetReply.Decode(cluster.BodyOf(get)));
        answers.SelectMany(answer => answer).ShouldAllBe(result => result.Error == KvError.None);
        answers.Count(answer => answer[0].ValueText != answer[2].ValueText).ShouldBe(0);
        answers.DistinctBy(answer => answer[0].ValueText).Count().ShouldBeGreaterThan(20);
    }
}
