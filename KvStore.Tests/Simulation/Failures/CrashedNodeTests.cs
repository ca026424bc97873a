using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A node ends without a flush, so its next start has to apply what only its log has.</summary>
[TestFixture]
internal sealed class CrashedNodeTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";
    private const int ValueBytes = 50_000;

    private static readonly string s_value = new('x', ValueBytes);

    /// <summary>
    /// Nothing of it is in tables yet. The new segment takes the log over its budget, and the log's thread finds that out before anything is applied.
    /// </summary>
    [Test]
    public void It_applies_what_its_log_has_and_does_not_write_it_again()
    {
        using var cluster = Started(SimCluster.SmallOptions with { MemTableBytes = 64 << 20 });
        cluster[3].Storage.RequestFlush(); // So only one partition needs the log.
        cluster.World.RunFor(Second);
        for (var i = 0; i < 65; i++) cluster.Await(cluster.Put(1, Key, s_value)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(2 * Second);
        cluster.Crash(3);
        cluster.Restart(3, opensForNs: Second / 100);
        cluster.World.RunFor(Second);
        cluster[3].StoreOf(cluster.PartitionOf(Key))!.Applied.Index.Value.ShouldBeGreaterThan(65ul);
        cluster[3].Wal.Statistics.BytesWritten.ShouldBeLessThan(10 * ValueBytes);
    }

    /// <summary>They take no memory, so no memtable gets full. But a start reads everything in the log that came after the last flush.</summary>
    [Test]
    public void Writes_without_effect_do_not_pile_up_for_its_start()
    {
        using var cluster = Started(SimCluster.SmallOptions with { WalRetentionBytes = 64 << 20 });
        for (var i = 0; i < 200; i++) cluster.Await(cluster.Put(1, Key, s_value, condition: WriteCondition.IfAbsent)).IsDone.ShouldBeTrue();
        cluster.World.RunFor(2 * Second);
        var store = cluster[3].StoreOf(cluster.PartitionOf(Key))!;
        store.Applied.Index.Value.ShouldBeGreaterThan(200ul);
        (ValueBytes * (long)(store.Applied.Index - store.Durable.Index)).ShouldBeLessThan(2 * SimCluster.SmallOptions.MemTableBytes);
    }

    /// <summary>The condition of each is true, so nothing is refused, and still nothing is stored.</summary>
    [Test]
    public void Checks_do_not_pile_up_for_its_start()
    {
        using var cluster = Started(SimCluster.SmallOptions with { WalRetentionBytes = 64 << 20 });
        var key = Key + new string('k', 4_000);
        using var body = new FrameBuffer();
        WriteRequest.Encode(body, WriteMode.Strong,
            Enumerable.Repeat(new WriteOperation(WriteKind.Check, System.Text.Encoding.UTF8.GetBytes(key)), 13).ToArray());
        for (var i = 0; i < 200; i++) cluster.Await(cluster.Send(1, FrameType.Write, body.Written.ToArray())).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(2 * Second);
        var store = cluster[3].StoreOf(cluster.PartitionOf(key))!;
        store.Applied.Index.Value.ShouldBeGreaterThan(200ul);
        (body.Written.Length * (long)(store.Applied.Index - store.Durable.Index)).ShouldBeLessThan(2 * SimCluster.SmallOptions.MemTableBytes);
    }

    /// <summary>During a snapshot transfer the log keeps everything. The crash ends the transfer.</summary>
    [Test]
    public void It_remembers_no_more_of_its_log_than_the_log_may_keep()
    {
        const int writes = 400;
        using var cluster = Started(SimCluster.SmallOptions);
        var partition = cluster.PartitionOf(Key);
        cluster[3].Wal.SetWanted(partition, new LogIndex(1));
        for (var i = 0; i < writes; i++) cluster.Await(cluster.Put(1, Key, s_value)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(2 * Second);
        cluster[3].Wal.SizeBytes.ShouldBeGreaterThan(writes * ValueBytes);
        cluster.Crash(3);
        cluster.Restart(3);
        var log = cluster[3].Replicas.Single(replica => replica.Id == partition).Log;
        log.LastIndex.Value.ShouldBeGreaterThan((ulong)writes);
        (ValueBytes * (long)(log.LastIndex - log.FirstIndex))
            .ShouldBeLessThan(SimCluster.SmallOptions.WalRetentionBytes + SimCluster.SmallOptions.WalSegmentBytes);
    }

    private static SimCluster Started(NodeOptions options) => new SimCluster(1, 3, 16, options).Led(Second);
}
