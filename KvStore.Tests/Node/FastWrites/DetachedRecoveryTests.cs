using System.Buffers.Binary;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.FastWrites;

/// <summary>Which fast writes only an abandoned log may have.</summary>
internal sealed class DetachedRecoveryTests
{
    private static readonly PartitionId Partition = new(3);
    private static readonly NodeId Author = new(3);

    /// <summary>A halted replica rewrites entries that it cannot apply. The cluster has them, and may have deleted their keys since.</summary>
    [Test]
    public void A_committed_entry_stays_committed_when_it_is_rewritten()
    {
        var replay = new RecoveryReplay([]);
        Replay(replay, from: 1, to: 6);
        replay.OnHardState(Partition, Lsn.Zero, new HardStateRecord(new Term(1), 0, new LogIndex(5)));
        replay.OnTruncate(Partition, Lsn.Zero, new LogIndex(3));
        Replay(replay, from: 3, to: 6);
        var (decided, left) = replay.Detached.LeftOf(Partition, Author);
        decided.ShouldBe(new LogIndex(5));
        left.Select(entry => entry.Index.Value).ShouldBe([6ul]);
    }

    /// <summary>
    /// A halted replica rewrites committed entries. That begins with a truncation record, but the node has still seen those entries. For
    /// uncommitted entries, that is not certain.
    /// </summary>
    [TestCase(5ul)]
    [TestCase(6ul)]
    public void A_write_has_still_seen_committed_entries_after_they_are_rewritten(ulong seen)
    {
        var replay = new RecoveryReplay([]);
        Replay(replay, from: 1, to: 6);
        replay.OnHardState(Partition, Lsn.Zero, new HardStateRecord(new Term(1), 0, new LogIndex(5)));
        var write = new byte[WalRecordHeader.DetachedPrefixBytes + sizeof(ushort)];
        BinaryPrimitives.WriteUInt64LittleEndian(write, 100);
        BinaryPrimitives.WriteUInt64LittleEndian(write.AsSpan(sizeof(ulong)), seen);
        replay.OnRecord(WalRecordType.DetachedWrite, Partition, new Lsn(8), WalAddress.None, write);
        replay.OnTruncate(Partition, Lsn.Zero, new LogIndex(3));
        replay.Detached.Lists.Single().Writes.LeastSeen.ShouldBe(new LogIndex(5));
    }

    private static void Replay(RecoveryReplay replay, ulong from, ulong to)
    {
        var noOperations = new byte[EntryHeader.Size + sizeof(ushort)];
        for (var index = from; index <= to; index++)
        {
            new EntryHeader(EntryKind.Write, true, Author, index).Write(noOperations);
            replay.OnEntry(Partition, new Term(1), new LogIndex(index), Lsn.Zero, WalAddress.None, noOperations);
        }
    }
}
