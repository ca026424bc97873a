using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A primary hands over while it takes fast writes. No node dies, so none of them may vanish.</summary>
[TestFixture]
internal sealed class PlannedTransferTests
{
    private const long Millisecond = 1_000_000;
    private const string Key = "key";

    /// <summary>
    /// The message that tells the successor to campaign is in flight for longer than the primary waits for it: the successor is elected when
    /// the primary has long taken up its work again.
    /// </summary>
    [Test]
    public void Loses_no_fast_write_when_its_TimeoutNow_to_the_successor_comes_late([Range(1, 5)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(12_000 * Millisecond);
        var primary = cluster.LeaderOf(Key);
        var successor = Enumerable.Range(1, 3).First(n => n != primary);
        DelayControlBy(cluster, primary, successor, 1_300);

        var written = new List<(string Key, SimReply Reply)>();
        Write();
        cluster.World.RunFor(50 * Millisecond);
        var replica = cluster[primary].Replicas.Single(r => r.Id == cluster.PartitionOf(Key));
        replica.TransferLeadership(new NodeId((ushort)successor), TransferReason.Failback);
        cluster.World.RunFor(4_000 * Millisecond);
        var acknowledged = written.Where(write => write.Reply.Type == FrameType.WriteReply).Select(write => write.Key).ToList();
        cluster.World.RunFor(2_000 * Millisecond);

        replica.Raft.Term.ShouldBeGreaterThan(new Term(1));
        acknowledged.Count.ShouldBeGreaterThan(100);
        acknowledged.Where(key => cluster.Await(cluster.Get(successor, key)).Value != "value").ShouldBeEmpty();

        void Write()
        {
            if (written.Count == 1_000) return;
            var key = $"{{{Key}}}{written.Count}";
            written.Add((key, cluster.Put(primary, key, "value", WriteMode.Fast)));
            cluster.World.After(4 * Millisecond, Write);
        }
    }

    /// <summary>Later and later, so that no gap between two heartbeats looks like a death. Entries are in flight for some milliseconds, too.</summary>
    private static void DelayControlBy(SimCluster cluster, int from, int to, int delayMs)
    {
        var begin = cluster.World.NowNs;
        cluster.Network.Delay = (sender, receiver, lane) => sender.Value != from ? 0
            : lane == PeerLane.Log ? 40 * Millisecond
            : receiver.Value == to ? Math.Min(delayMs * Millisecond, (cluster.World.NowNs - begin) / 4)
            : 0;
        cluster.World.RunFor(5L * delayMs * Millisecond);
    }
}
