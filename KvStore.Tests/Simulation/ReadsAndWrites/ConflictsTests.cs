using System.Text;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>A write that lost a conflict stays in the journal until an operator removes it, and any node shows it.</summary>
[TestFixture]
internal sealed class ConflictsTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void A_conflict_can_be_read_anywhere_and_ended_once()
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        foreach (var other in (ushort[])[1, 2]) cluster.Network.Cut(new NodeId(3), new NodeId(other));
        cluster.World.RunFor(5 * Second);
        var winner = cluster.Await(cluster.Put(1, Key, "majority")).Written.Revision;
        cluster.Await(cluster.Put(3, Key, "alone", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.Network.Heal();
        cluster.World.RunFor(3 * Second);
        cluster.World.RunUntil(() => cluster[3].Counters.DetachedWrites == 0, 20 * Second).ShouldBeTrue();

        var first = new ConflictId(cluster.PartitionOf(Key).Value, 0, 0);
        for (var node = 1; node <= 3; node++)
        {
            var kept = List(cluster, node, first).ShouldHaveSingleItem();
            (kept.Conflict.Reason, kept.Conflict.Node, Encoding.UTF8.GetString(kept.Conflict.Value.Span), kept.Conflict.Winner)
                .ShouldBe((ConflictReason.Superseded, (ushort)3, "alone", winner));
        }

        var id = List(cluster, 1, first)[0].Id;
        List(cluster, 1, id.Next).ShouldBeEmpty();
        End(cluster, 2, id).ShouldBeTrue();
        End(cluster, 1, id).ShouldBeFalse();
        List(cluster, 3, first).ShouldBeEmpty();
        cluster.Await(cluster.Send(1, FrameType.Conflicts, Bytes(new ConflictId(16, 0, 0)))).Error!.Code.ShouldBe(KvError.InvalidRequest);
    }

    /// <summary>A write whose outcome is unknown can replace a later one. Then only the replacement takes part in the merge.</summary>
    [Test]
    public void A_write_that_arrives_after_its_timeout_replaces_a_detached_write_in_the_journal()
    {
        using var cluster = new SimCluster(1, nodes: 4).Led(3 * Second);
        var holders = cluster.WantedOf(cluster.PartitionOf(Key));
        var (forwarder, alone) = (cluster.Running.Select(node => node.Self).Single(node => !holders.Contains(node)), holders[2]);
        foreach (var one in (NodeId[])[forwarder, alone])
            foreach (var other in holders[..2]) cluster.Network.Cut(one, other);
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(holders[0].Value, Key, "majority")).Type.ShouldBe(FrameType.WriteReply);

        cluster.Network.Delay = (from, _, lane) => from == forwarder && lane != PeerLane.Control ? 3 * Second : 0;
        cluster.Await(cluster.Put(forwarder.Value, Key, "late", WriteMode.Fast, timeoutMs: 2_000)).Error!.Outcome.ShouldBe(Outcome.Unknown);
        cluster.Network.Delay = (_, _, _) => 0;
        cluster.Await(cluster.Put(alone.Value, Key, "acknowledged", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.World.RunFor(2 * Second);
        cluster.Await(cluster.Get(alone.Value, Key, ReadConsistency.Local)).Value.ShouldBe("late");

        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[alone.Value].Counters.DetachedWrites == 0, 20 * Second).ShouldBeTrue();
        cluster.Await(cluster.Get(alone.Value, Key)).Value.ShouldBe("majority");
        var kept = List(cluster, alone.Value, new ConflictId(cluster.PartitionOf(Key).Value, 0, 0)).ShouldHaveSingleItem().Conflict;
        (kept.Node, Encoding.UTF8.GetString(kept.Value.Span)).ShouldBe((alone.Value, "late"));
    }

    private static IReadOnlyList<KeptConflict> List(SimCluster cluster, int node, ConflictId from)
    {
        var reply = cluster.Await(cluster.Send(node, FrameType.Conflicts, Bytes(from)));
        reply.Type.ShouldBe(FrameType.ConflictsReply, reply.ToString());
        return ConflictsReply.Decode(reply.Body).Conflicts;
    }

    private static bool End(SimCluster cluster, int node, ConflictId id)
    {
        var reply = cluster.Await(cluster.Send(node, FrameType.EndConflict, Bytes(id)));
        reply.Type.ShouldBe(FrameType.EndConflictReply, reply.ToString());
        return reply.Body[0] == 1;
    }

    private static byte[] Bytes(ConflictId id)
    {
        using var body = new FrameBuffer();
        id.Encode(body);
        return body.Written.ToArray();
    }
}
