using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Backup;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Writes that change or keep only an expiry, in a cluster.</summary>
internal sealed class ExpiryChangeTests
{
    private const string Key = CoordinationScene.Tag + "k";

    private static readonly WriteOperation s_extension = WriteOperation.Expire(Key, TimeSpan.FromMinutes(1));

    [Test]
    public void An_extension_reaches_watchers_and_survives_a_failover()
    {
        using var scene = new CoordinationScene();
        var watcher = scene.Watch();
        scene.Write(scene.Writer.Put(Key) with { TtlMs = 1_000 });
        scene.Write(s_extension).Error.ShouldBe(KvError.None);
        scene.Write(scene.Writer.Put(Key) with { KeepsTtl = true }).Error.ShouldBe(KvError.None);
        scene.Cluster.Kill(scene.Primary);
        scene.RunFor(10_000);
        (scene.Exists("k"), watcher.Last!.Records.Count).ShouldBe((true, 1));
        scene.RunFor(51_000);
        (scene.Exists("k"), watcher.Last!.Records.Count).ShouldBe((false, 0));
        scene.MustBeClean(watcher);
    }

    /// <summary>No other write has moved the time of the log beyond the expiry.</summary>
    [Test]
    public void A_record_that_a_read_has_found_expired_cannot_be_extended()
    {
        using var scene = new CoordinationScene();
        scene.Write(scene.Writer.Put(Key) with { TtlMs = 200 });
        while (scene.Exists("k")) scene.RunFor(1);
        scene.Write(s_extension).Error.ShouldBe(KvError.NotFound);
        scene.Exists("k").ShouldBeFalse();
        scene.MustBeClean();
    }

    [Test]
    public void An_extension_right_behind_another_write_does_not_undo_it(
        [Values(WriteMode.Strong, WriteMode.Fast)] WriteMode mode, [Values] bool deletes)
    {
        using var cluster = new SimCluster(1).Led();
        var primary = cluster.LeaderOf(Key);
        cluster.BodyOf(cluster.Put(primary, Key, "old"));
        var write = deletes ? cluster.Delete(primary, Key, mode) : cluster.Put(primary, Key, "new", mode);
        var extension = Send(cluster, primary, s_extension);
        cluster.BodyOf(write);
        (cluster.Await(extension).Error?.Code).ShouldBe(deletes ? KvError.NotFound : null);
        GetReply.DecodeSingle(cluster.BodyOf(cluster.Get(primary, Key))).ValueText.ShouldBe(deletes ? null : "new");
    }

    [Test]
    public void An_increment_of_a_backup_has_the_extended_record()
    {
        using var scene = new CoordinationScene();
        scene.Write(WriteOperation.Put(Key, "v", ttl: TimeSpan.FromSeconds(20)));
        using var backup = new SimBackup(scene.Writer.Link);
        backup.Save();
        scene.Write(s_extension).Error.ShouldBe(KvError.None);
        scene.RunFor(30_000);
        backup.Save().Tally.Records.ShouldBe(1UL);
        (backup.Records[Key], backup.Partitions.Full).ShouldBe(("v", 0));
    }

    [Test]
    public void Below_their_feature_level_they_are_refused_with_their_batch([Values] bool perPartition)
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { FeatureLevel = 7 }).Led();
        cluster.BodyOf(cluster.Put(1, Key, "v"));
        WriteOperation[] writes =
            [s_extension, WriteOperation.Persist(Key), WriteOperation.Put(Key, "w") with { KeepsTtl = true }];
        foreach (var write in writes)
        {
            var reply = cluster.Send(1, FrameType.Write, body =>
                WriteRequest.Encode(body, WriteMode.Strong, [WriteOperation.Put(Key, "w"), write], perPartition));
            var refusal = cluster.Await(reply).Error.ShouldNotBeNull();
            (refusal.Code, refusal.Outcome).ShouldBe((KvError.InvalidRequest, Outcome.NotApplied));
            refusal.Message.ShouldContain("need feature level 8");
        }

        GetReply.DecodeSingle(cluster.BodyOf(cluster.Get(1, Key))).ValueText.ShouldBe("v");
    }

    private static SimReply Send(SimCluster cluster, int node, WriteOperation operation) =>
        cluster.Send(node, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, [operation]));
}
