using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Tests.Node;
using Shouldly;

namespace KvStore.Tests.Storage.Faults;

/// <summary>Identity, membership, the cluster that a node waits for, and what it remembers of the others.</summary>
internal sealed class SmallFileWork : FaultWork
{
    private const string Directory = "/data";
    private static readonly byte[] Secret = [.. Enumerable.Range(0, ClusterFile.SecretBytes).Select(i => (byte)i)];
    private static readonly NodeId Peer = new(2);
    private readonly NodeNotes _notes = new();
    private ulong _boot;
    private bool _isMember;
    private bool _isPending;
    private bool _remembersPeer;

    public static PendingCluster Pending { get; } = new()
    {
        Address = "a:1",
        Hosts = ["a:1", "b:2"],
        Invitation = new byte[20],
        Plan = new BootstrapPlan(9, 16, 3, false, new byte[ClusterFile.SecretBytes]),
    };

    public static Topology Topology => Topology.Form(1, 16,
        [.. Enumerable.Range(1, 3).Select(i => new ClusterMember { Id = new NodeId((ushort)i), Name = $"n{i}", Address = $"h{i}:1", Incarnation = (ulong)i })]);

    public override void CheckAfterPowerCut()
    {
        Disk = Disk.Crash();
        if (_boot > 0) NodeIdentity.Open(Disk, Directory, new Prng(1)).Boot.ShouldBeGreaterThan(_boot);
        if (_isMember) ClusterFile.Read(Disk, Directory)!.Topology.ClusterId.ShouldBe(Topology.ClusterId);
        if (_isPending) PendingCluster.Read(Disk, Directory).ShouldNotBeNull();
        if (_remembersPeer) PeerWatermarks.Open(Disk, Directory, _notes).TryAdmit(Peer, boot: 2, new Lsn(99), out _).ShouldBeFalse();
        Work();
    }

    protected override void NoteReports() => Told.AddRange(_notes.Warnings.Select(warning => new IOException(warning)));

    protected override void Work()
    {
        Disk.SetContent($"{Directory}/identity.tmp", "left by a crash"u8);
        for (var start = 0; start < 2; start++) _boot = NodeIdentity.Open(Disk, Directory, new Prng(5)).WithData(Disk, Directory).Boot;
        Pending.Write(Disk, Directory);
        _isPending = true;
        PendingCluster.Read(Disk, Directory)!.Hosts.ShouldBe(Pending.Hosts);
        new ClusterFile(Topology, Secret).Write(Disk, Directory);
        _isMember = true;
        _isPending = false;
        StartOnFullDisk();
        PendingCluster.Remove(Disk, Directory);
        PendingCluster.Read(Disk, Directory).ShouldBeNull();
        ClusterFile.Read(Disk, Directory)!.Secret.Span.SequenceEqual(Secret).ShouldBeTrue();
        RememberPeer();
        RememberStarts();
    }

    private void RememberStarts()
    {
        var origin = new OriginFile(Stamp: 7, Starts: 2);
        origin.Write(Disk, Directory);
        OriginFile.Read(Disk, Directory).ShouldBe(origin);
        var clock = new ClockFile(KernelId: 3, OffsetMs: 4);
        clock.Write(Disk, Directory);
        ClockFile.Read(Disk, Directory).ShouldBe(clock);
        ScrubTimes.Open(Disk, Directory).Find(default, nowMs: 0).ShouldBeNull();
        new StartsFile(KnownStarts.Empty, Witness: Peer).Write(Disk, Directory);
        StartsFile.Read(Disk, Directory, _notes).Witness.ShouldBe(Peer);
    }

    private void RememberPeer()
    {
        var marks = PeerWatermarks.Open(Disk, Directory, _notes);
        marks.TryAdmit(Peer, boot: 1, new Lsn(100), out _).ShouldBeTrue();
        marks.Save();
        _remembersPeer = _notes.Warnings.Count == 0;
        marks.Advance(Peer, boot: 1, new Lsn(101));
        marks.Save(mayOverwrite: true);
    }

    private void StartOnFullDisk()
    {
        var capacity = Disk.CapacityBytes;
        StartReserve.Recreate(Disk, Directory);
        Disk.CapacityBytes = Disk.UsedBytes;
        StartReserve.Release(Disk, Directory);
        Disk.CapacityBytes = Disk.UsedBytes;
        StartReserve.Recreate(Disk, Directory);
        Disk.CapacityBytes = capacity;
        StartReserve.Recreate(Disk, Directory);
    }
}
