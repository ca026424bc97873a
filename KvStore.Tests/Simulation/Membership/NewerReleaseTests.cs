using System.Buffers.Binary;
using System.Globalization;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>One node runs a newer release, and as primary it logs something that the others do not know.</summary>
[TestFixture]
internal sealed class NewerReleaseTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";
    private const string Novelty = "{key}novelty";

    /// <summary>Distances of a byte from the key of a put that is alone in its entry.</summary>
    private const int EntryKind = -24;
    private const int EntryFlags = -23;
    private const int OperationKind = -10;
    private const int Condition = -9;
    private const int OperationFlags = -8;

    [TestCase(EntryKind, 99, "log entry kind 99")]
    [TestCase(EntryFlags, 16, "log entry flag 16")]
    [TestCase(OperationKind, 9, "operation 9")]
    [TestCase(Condition, 6, "condition 6")]
    [TestCase(OperationFlags, 64, "operation flag 64")]
    public void An_entry_that_the_others_do_not_know_halts_them_and_no_replica_differs(int at, byte value, string named)
    {
        using var cluster = new SimCluster(1).Led(12 * Second);
        var newer = cluster.LeaderOf(Key);
        int[] older = [.. Enumerable.Range(1, 3).Where(node => node != newer)];
        cluster.Network.Sent = (from, type, bytes) =>
        {
            if (type == PeerFrame.Raft && from.Value == newer && bytes.AsSpan().IndexOf("{key}novelty"u8) is > 0 and var key) bytes[key + at] = value;
        };
        cluster.Await(cluster.Put(newer, Key, "before")).Type.ShouldBe(FrameType.WriteReply);
        var novelty = cluster.Await(cluster.Put(newer, Novelty, "new"));
        novelty.Type.ShouldBe(FrameType.WriteReply, "all three have it in their logs");
        cluster.Await(cluster.Put(newer, Key, "after")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunUntil(() => older.All(node => cluster[node].HaltedCount == 1), 2 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));

        // The leader sends them no snapshot, which would only halt them again, and everything else continues.
        for (var i = 0; i < 40; i++)
        {
            cluster.Await(cluster.Put(older[i % 2], $"{{{Key}}}{i}", "x"), 1_000).Type.ShouldBe(FrameType.WriteReply);
            cluster.World.RunFor(Second / 4);
        }

        cluster.LeaderOf(Key).ShouldBe(newer);
        cluster.Await(cluster.Get(older[0], Key)).Value.ShouldBe("after");
        foreach (var node in older)
        {
            StandsBefore(cluster, node, novelty.Written.Revision);
            cluster.Await(cluster.Get(node, Key, ReadConsistency.Nearest)).Error!.Message.ShouldContain(named);
            cluster.Timeline.ShouldContain(line => line.Contains($" n{node} WARN partition", StringComparison.Ordinal)
                && line.Contains(named, StringComparison.Ordinal) && line.Contains("install the newer release", StringComparison.Ordinal));
        }

        // Without the newer node the partition has no leader, rather than one that does not know what was decided.
        cluster.Crash(older[0]);
        cluster.Restart(older[0]);
        cluster.Crash(newer);
        cluster.World.RunFor(10 * Second);
        foreach (var node in older)
        {
            StandsBefore(cluster, node, novelty.Written.Revision);
            cluster[node].StatusOf(cluster.PartitionOf(Key))!.Read().Role.ShouldNotBe(RaftRole.Leader);
        }

        cluster.Restart(newer);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 10 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.Await(cluster.Get(older[0], Novelty)).Value.ShouldBe("new");
        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));
    }

    /// <summary>The newer release adds a field to the topology, whose record the others have, too.</summary>
    [Test]
    public void A_topology_that_the_others_do_not_know_ends_none_of_them()
    {
        using var cluster = new SimCluster(1).Led(12 * Second);
        var newer = (int)cluster[1].LeaderOf(new PartitionId(0)).Value;
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.Topology;
        cluster.Network.Sent = (from, type, bytes) =>
        {
            if (type == PeerFrame.Raft && from.Value == newer && bytes.AsSpan().IndexOf("KVTP"u8) is > 0 and var start) RenumberLastField(bytes.AsSpan(start));
        };
        cluster.Await(cluster.Send(newer, FrameType.ChangeTopology, new ChangeRequest.Pause().Encode)).Type.ShouldBe(FrameType.ChangeTopologyReply);
        foreach (var older in Enumerable.Range(1, 3).Where(node => node != newer))
        {
            cluster.World.RunUntil(() => Complaints(older) > 0, 2 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
            cluster[older].Topology.Version.ShouldBe(1UL);
            cluster.Kill(older);
            cluster.Restart(older);
            cluster.World.RunFor(5 * Second);
            cluster.Await(cluster.Put(older, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        }

        int Complaints(int node) => cluster.Timeline.Count(line => line.Contains($" n{node} WARN", StringComparison.Ordinal)
            && line.Contains("field 99, which this release does not know", StringComparison.Ordinal));
    }

    /// <summary>The last field that this release writes gets the number 99.</summary>
    private static void RenumberLastField(Span<byte> document)
    {
        const int operations = 9;
        var at = 4;
        while (document[at] != operations) at += 5 + BinaryPrimitives.ReadInt32LittleEndian(document[(at + 1)..]);
        document[at] = 99;
        var end = at + 5 + BinaryPrimitives.ReadInt32LittleEndian(document[(at + 1)..]);
        BinaryPrimitives.WriteUInt64LittleEndian(document[end..], StableHash.Of(document[..end]));
    }

    private static void StandsBefore(SimCluster cluster, int node, WireRevision novelty)
    {
        var store = cluster[node].StoreOf(cluster.PartitionOf(Key))!;
        store.Applied.Index.Value.ShouldBe(novelty.Index - 1, node.ToString(CultureInfo.InvariantCulture));
        Records.Dump(store).ShouldBe($"{Key}=before");
        cluster[node].Counters.SnapshotsInstalled.ShouldBe(0);
    }
}
