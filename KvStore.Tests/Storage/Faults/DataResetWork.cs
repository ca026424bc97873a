using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Storage.Wal;
using Shouldly;

namespace KvStore.Tests.Storage.Faults;

/// <summary>
/// A host that is three members in turn. A forced recovery makes it a new member with its old data; later it rejoins with an empty store. A start after a crash
/// completes the reset, and never finds files of two members.
/// </summary>
internal sealed class DataResetWork : FaultWork
{
    private const string Directory = "/data";
    private const string Host = "n1";
    private const ulong Flushed = 5;
    private const ulong Entries = 12;
    private static readonly PartitionId Partition = new(3);
    private static readonly byte[] Secret = new byte[ClusterFile.SecretBytes];

    /// <summary>Compactions are off, because a failed one is retried later without a report.</summary>
    private static readonly NodeOptions Options =
        new() { Storage = SimEngine.SmallOptions with { Level0CompactionTables = 100 }, MemTableBytes = 48 << 10, BlockCacheBytes = 256 << 10 };

    private static readonly Survivor Left = new(MemberOf(SmallFileWork.Topology).Incarnation, SmallFileWork.Topology, IsQuarantined: true,
        [new SurvivingReplica(Partition, new Term(TermOf(Entries)), new LogIndex(Entries), TimeMs: 1)]);
    private static readonly ForcedRecoveryPlan ForceRecovery = PlanForcedRecovery();
    private static readonly Topology Rejoined = Change.Apply(
        ForceRecovery.Topology, new ChangeRequest.Replace(Host, new NewMember(Host, "h1:1", 77)), new ClusterView { NowMs = 1_000 }).Topology;

    private static readonly ulong[] Incarnations =
        [.. new[] { SmallFileWork.Topology, ForceRecovery.Topology, Rejoined }.Select(document => MemberOf(document).Incarnation)];
    private readonly SimScheduler _scheduler = new(3);
    private int _life;

    public DataResetWork()
    {
        Disk.CreateDirectory(Directory);
        new NodeIdentity(Incarnations[0], Boot: 1).WithData(Disk, Directory);
        new ClusterFile(SmallFileWork.Topology, Secret).Write(Disk, Directory);
        var scheduler = new SimScheduler(1);
        using (var engine =
            StorageEngine.Open(Disk, $"{Directory}/{DataDirectoryInspection.StoreName}", SimEngine.SmallOptions, scheduler, scheduler, new RecordingListener()))
        {
            var store = engine.CreatePartition(Partition, "c"u8);
            for (ulong index = 1; index <= Flushed; index++) store.Put(index, $"key{index}", "value");
            engine.FlushAll();
        }

        var wal = new WalHarness(1) { Disk = Disk, Directory = $"{Directory}/{DataDirectoryInspection.LogName}" };
        wal.Open();
        for (ulong index = 1; index <= Entries; index++) wal.Submit(WalHarness.Entry(Partition.Value, TermOf(index), index, Put(index)));
        wal.Scheduler.RunUntilIdle();
        wal.Log!.Dispose();
    }

    public override void CheckAfterPowerCut()
    {
        Disk = Disk.Crash();
        Work();
    }

    /// <summary>An engine that is still open would write to a directory that another one uses.</summary>
    protected override void NoteReports() => _scheduler.OpenLanes.ShouldBe(0, "an engine is still open");

    protected override void Work()
    {
        if (Start() == 0) ForceRecovery.OrderFor(Left, Secret).Write(Disk, Directory);
        if (Start() == 1) DataReset.Begin(Disk, Directory, new ClusterFile(Rejoined, Secret));
        Start().ShouldBe(2);
        Tidy();
    }

    private static ClusterMember MemberOf(Topology document) => document.Members.Single(member => member.Name == Host);

    private static ulong TermOf(ulong index) => index <= Flushed ? 1UL : 2;

    private static ForcedRecoveryPlan PlanForcedRecovery()
    {
        var drawn = 50UL;
        return ForcedRecoveryPlan.Make([Left], ["n2", "n3"], () => ++drawn, nowMs: 1);
    }

    private static string Put(ulong index)
    {
        var request = new ByteBuffer();
        WriteRequest.Encode(request, WriteMode.Strong, [new WriteOperation(WriteKind.Put, Records.Key($"key{index}"), Records.Key("value"))]);
        var entry = new ByteBuffer();
        new EntryHeader(EntryKind.Write, Fast: false, new NodeId(1), Records.State(index).LogTime).Write(entry.Take(EntryHeader.Size));
        BitConverter.TryWriteBytes(entry.Take(sizeof(ushort)), (ushort)1);
        entry.Append(WriteRequestView.Decode(request.Written).Operations);
        return Convert.ToHexString(entry.Written);
    }

    /// <summary>
    /// Does what a node does before it reads its directory. Returns the number of the life that the directory is in, which has all that belongs to it.
    /// </summary>
    private int Start()
    {
        DataReset.Finish(Disk, Directory);
        ForcedRecoveryOrder.Finish(Disk, Directory, Open);
        var incarnation = NodeIdentity.Peek(Disk, Directory).Incarnation;
        var life = Array.IndexOf(Incarnations, incarnation);
        life.ShouldBeGreaterThanOrEqualTo(_life);
        MemberOf(ClusterFile.Read(Disk, Directory)!.Topology).Incarnation.ShouldBe(incarnation);
        var copies = OfflineReplicas.LookAt(Disk, Directory).Where(replica => replica.Partition == Partition).ToList();
        if (life == 2) copies.ShouldBeEmpty();
        else if (life == 0) copies.ShouldHaveSingleItem()
            .ShouldSatisfyAllConditions(copy => copy.Term.ShouldBe(new Term(TermOf(Entries))), copy => copy.Last.ShouldBe(new LogIndex(Entries)));
        else copies.ShouldHaveSingleItem().ShouldSatisfyAllConditions(copy => copy.Term.Value.ShouldBeGreaterThan(TermOf(Entries)),
            copy => copy.Last.ShouldBe(ForceRecovery.Partitions[Partition.Value].From));
        return _life = life;
    }

    private OfflineReplicas Open() => new(Disk, Directory, Options, _scheduler, _scheduler);

    /// <summary>While there is disk space, the old files stay until the new member has its data.</summary>
    private void Tidy()
    {
        var old = OldFiles();
        DataReset.OldWals(Disk, Directory).ShouldAllBe(log => old.Any(name => name.StartsWith(log, StringComparison.Ordinal)));
        Disk.CapacityBytes = long.MaxValue;
        DataReset.DeleteOldFiles(Disk, Directory, Rejoined, MemberOf(Rejoined), areLogsNeeded: false);
        OldFiles().ShouldBe(old);
        Disk.CapacityBytes = 64 << 20;
        DataReset.DeleteOldFiles(Disk, Directory, Rejoined, MemberOf(Rejoined), areLogsNeeded: false);
        OldFiles().ShouldBeEmpty();
    }

    private List<string> OldFiles() =>
        [.. new[] { DataDirectoryInspection.LogName, DataDirectoryInspection.StoreName }.SelectMany(part => Disk.List($"{Directory}/{part}"))
            .Where(name => name.StartsWith("old-", StringComparison.Ordinal))];
}
