using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Coordination;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Backup;

/// <summary>What an increment holds. Each save also compares its restore point with the replicas.</summary>
internal sealed class IncrementTests
{
    private const string Key = CoordinationScene.Tag + "k";

    private static readonly WriteOperation s_delete = new(WriteKind.Delete, SimWriter.Utf8(Key));

    [Test]
    public void The_older_value_does_not_return([Values("deleted", "expired", "expired later", "leased")] string fate)
    {
        using var scene = new CoordinationScene();
        using var backup = Saved(scene);
        if (fate == "leased") scene.Grant("k", ttlMs: 60_000);
        else scene.Write(fate == "deleted" ? s_delete : scene.Writer.Put(Key) with { TtlMs = 1_000 });
        if (fate == "expired later") backup.Save().Tally.Expiring.ShouldBe(1UL);
        scene.RunFor(2_000);
        backup.Save();
        backup.Records.ShouldBeEmpty();
        backup.Partitions.Full.ShouldBe(0);
    }

    [Test]
    public void A_merged_write_is_a_change_although_its_timestamp_is_old()
    {
        using var scene = new CoordinationScene();
        var away = scene.Followers[0];
        scene.Isolate(away);
        scene.RunFor(5_000);
        scene.Cluster.BodyOf(scene.Cluster.Put(away, Key + "2", "merged", WriteMode.Fast));
        scene.Cluster.Kill(away);
        scene.RunFor(1_000);
        using var backup = Saved(scene);
        scene.Cluster.Network.Heal();
        scene.Cluster.Restart(away);
        scene.RunFor(10_000);
        backup.Save();
        backup.Records[Key + "2"].ShouldBe("merged");
    }

    [Test]
    public void Of_a_table_only_the_changed_records_are_saved()
    {
        using var scene = new CoordinationScene();
        using var backup = Saved(scene);
        scene.Put("new");
        scene.Cluster[scene.Primary].Storage.RequestFlush();
        scene.RunFor(1_000);
        backup.Save().Tally.Records.ShouldBe(1UL);
        backup.Records.Count.ShouldBe(2);

        using var state = scene.Cluster[scene.Primary].Storage.Find(scene.Cluster.PartitionOf(Key))!.PinState();
        using var records = state.OpenUserRecords(since: state.State.Index);
        records.IsAtEnd.ShouldBeTrue("the table is not read again");
    }

    [Test]
    public void A_table_of_an_older_release_may_have_any_change()
    {
        var bytes = new TableProperties(1, 0, 1, 1, 1, [new TableSection(default, default, 1, 1) { NewestIndex = new LogIndex(5) }]).Encode();
        TableProperties.Decode(bytes).Sections[0].NewestIndex.Value.ShouldBe(5UL);
        TableProperties.Decode(bytes.AsSpan()[..^1]).Sections[0].NewestIndex.Value.ShouldBe((ulong)long.MaxValue);
    }

    [Test]
    public void A_partition_is_saved_in_full_if_a_tombstone_may_be_gone([Values(0, 1)] int beyond)
    {
        using var scene = new CoordinationScene();
        using var backup = Saved(scene);
        var partition = scene.Cluster.PartitionOf(Key);
        var horizon = new LogIndex(backup.Point!.End.Partitions[partition.Value].Index + (ulong)beyond);
        scene.Write(s_delete);
        scene.Cluster[scene.Primary].Coordinator.ShardOf(partition).Post(ShardEvent.GcHorizonMayRise(partition, horizon));
        scene.RunFor(100);
        backup.Save();
        backup.Partitions.Full.ShouldBe(beyond);
        backup.Records.ShouldBeEmpty();
    }

    [Test]
    public void The_horizon_does_not_overtake_regular_increments()
    {
        using var scene = new CoordinationScene(SimCluster.SmallOptions with { GcHorizonIntervalMs = 5_000 });
        using var backup = Saved(scene);
        for (var round = 0; round < 10; round++, backup.Save())
        {
            scene.Put("k");
            scene.Write(s_delete);
            foreach (var node in scene.Cluster.Running) node.Storage.RequestFlush();
            scene.RunFor(4_000);
        }

        scene.Cluster[1].Storage.Find(scene.Cluster.PartitionOf(Key))!.GcHorizon.Value.ShouldBeGreaterThan(10UL);
        backup.Partitions.Full.ShouldBe(0);
    }

    [Test]
    public void A_write_that_a_forced_recovery_has_lost_leaves_the_chain()
    {
        using var scene = new CoordinationScene();
        scene.Cluster.Kill(1);
        scene.RunFor(3_000);
        using var backup = Saved(scene);
        scene.Cluster.Crash(2);
        scene.Cluster.Crash(3);
        scene.Cluster.ForceRecovery(2, 3);
        backup.Save();
        backup.Records.ShouldBeEmpty();
    }

    [Test]
    public void After_all_nodes_restart_only_old_copies_cause_a_full_export([Values] bool isOldCopy, [Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        using var backup = new SimBackup(new SimLink(cluster, new Prng(1)));
        var copies = RestartAll(null);
        Write("before", 5);
        backup.Save();
        RestartAll(isOldCopy ? copies : null);
        Write("after", 10);
        backup.Save();
        backup.Records.Count.ShouldBe(isOldCopy ? 10 : 15);
        (backup.Partitions.Full > 0).ShouldBe(isOldCopy);

        void Write(string name, int count)
        {
            for (var i = 0; i < count; i++) cluster.BodyOf(cluster.Put(1, $"{Key}{name}{i}", "v"));
        }

        SimDisk[] RestartAll(SimDisk[]? disks)
        {
            for (var node = 1; node <= 3; node++) cluster.Kill(node);
            SimDisk[] images = [.. cluster.Hosts.Select(host => host.Disk.Clone())];
            for (var node = 1; node <= disks?.Length; node++) cluster.PutDisk(node, disks[node - 1]);
            for (var node = 1; node <= 3; node++) cluster.Restart(node);
            cluster.Led(1_000_000_000);
            return images;
        }
    }

    private static SimBackup Saved(CoordinationScene scene)
    {
        scene.Put("k");
        var backup = new SimBackup(scene.Writer.Link);
        backup.Save();
        backup.Records.Keys.ShouldBe([Key]);
        return backup;
    }
}
