using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Ring;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The previous member's files are an operator's last resort, but must not keep the new member from getting its data.</summary>
internal sealed class DataResetTests
{
    private const string Old = "/data/store/old-n3-000001.sst";
    private const long Spare = 512 << 20;

    [Test]
    public void The_old_files_are_deleted_when_the_new_data_needs_their_disk_space()
    {
        var begun = Change.Apply(
            Topology.Form(1, 16, Clusters.Of(3)), new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.3:7400", 77)),
            new ClusterView { NowMs = 1_000 }).Topology;
        var disk = new SimDisk(1);
        foreach (var directory in (string[])["/data", "/data/wal", "/data/store"]) disk.CreateDirectory(directory);
        disk.SetContent(Old, new byte[8 << 20]);
        disk.CapacityBytes = disk.UsedBytes + Spare + (11 << 20);
        Tidy();
        disk.FileExists(Old).ShouldBeTrue();

        // Half of the data has arrived. Then another program takes the space for the rest.
        disk.SetContent("/data/store/000001.sst", new byte[4 << 20]);
        Tidy();
        disk.FileExists(Old).ShouldBeTrue();
        disk.CapacityBytes -= 3 << 20;
        Tidy();
        disk.FileExists(Old).ShouldBeFalse();

        void Tidy() => DataReset.DeleteOldFiles(disk, "/data", begun, begun.Members[^1], areLogsNeeded: false);
    }

    /// <summary>They may have fast writes that no other node has.</summary>
    [Test]
    public void The_old_WALs_stay_until_the_cluster_has_their_writes()
    {
        const string log = "/data/wal/old-n3-wal-0000000001.wal";
        var members = Topology.Form(1, 16, Clusters.Of(3));
        var disk = new SimDisk(1);
        foreach (var directory in (string[])["/data", "/data/wal", "/data/store"]) disk.CreateDirectory(directory);
        foreach (var path in (string[])[Old, log]) disk.SetContent(path, [1]);
        DataReset.OldWals(disk, "/data").ShouldBe(["old-n3-"]);
        DataReset.DeleteOldFiles(disk, "/data", members, members.Members[0], areLogsNeeded: true);
        (disk.FileExists(Old), disk.FileExists(log)).ShouldBe((false, true));
        DataReset.DeleteOldFiles(disk, "/data", members, members.Members[0], areLogsNeeded: false);
        disk.FileExists(log).ShouldBeFalse();
    }
}
