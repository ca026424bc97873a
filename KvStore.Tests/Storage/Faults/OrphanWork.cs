using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Tests.Node;
using KvStore.Tests.Simulation;
using Shouldly;

namespace KvStore.Tests.Storage.Faults;

/// <summary>A closed replica becomes an orphan, and is dropped. The manifest never marks an orphan without its tail.</summary>
internal sealed class OrphanWork : FaultWork
{
    private const string Directory = "/store";

    private static readonly PartitionId Partition = new(3);
    private static readonly LogTail Tail = new(default, [(new Term(1), new byte[EntryHeader.Size])]);

    private readonly RecordingListener _listener = new();
    private StorageEngine _engine;
    private bool _isLogReleased;

    public OrphanWork()
    {
        _engine = Open();
        _engine.CreatePartition(Partition, RaftConfiguration.Of([new Member(new NodeId(1), 1, new ReplicaId(1))]).Encode());
    }

    public override void CheckAfterPowerCut()
    {
        Disk = Disk.Crash();
        _engine.Dispose();
        _engine = Open();
        Work();
        LogTail.PartitionsIn(Disk, Directory).ShouldBeEmpty();
    }

    public override void Dispose()
    {
        base.Dispose();
        _engine.Dispose();
    }

    protected override void NoteReports() => Told.AddRange(_listener.Failures);

    protected override void Work()
    {
        var orphans = new OrphanStore(_engine, Disk, Directory, new NodeNotes());
        orphans.Load();
        if (_engine.Find(Partition) is { } store)
        {
            if (!OrphanedReplica.Is(store))
            {
                _isLogReleased.ShouldBeFalse();
                orphans.OnClosed(Partition, Tail);
            }

            orphans.Advance(_ => _isLogReleased = true);
            _engine.ThrowIfFailed();
            orphans.EndOf(store).ShouldBe(Tail.End);
            _engine.DropPartition(Partition);
        }

        orphans.Advance(_ => _isLogReleased = true);
    }

    private StorageEngine Open()
    {
        var scheduler = new SimScheduler(1);
        return StorageEngine.Open(Disk, Directory, SimEngine.SmallOptions, scheduler, scheduler, _listener);
    }
}
