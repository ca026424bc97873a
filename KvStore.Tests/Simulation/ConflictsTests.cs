using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation;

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
