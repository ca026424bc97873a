using System.Buffers.Binary;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Which fast writes a log may have alone, if no replica goes on with it.</summary>
public sealed class DetachedRecoveryTests
{
    private static readonly PartitionId Partition = new(3);
    private static readonly NodeId Author = new(3);

    /// <summary>Its replica has halted, so it writes entries again that it cannot apply. The cluster has them, and may have deleted their keys since.</summary>
    [Test]
    public void What_was_decided_stays_decided_when_it_is_written_again()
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
    /// A halted replica writes decided entries again. That begins with a cut, but its log does not give way: the node still knows what it had seen. Of what
    /// was not decided, that is not certain.
    /// </summary>
    [TestCase(5ul)]
    [TestCase(6ul)]
    public void A_write_has_still_seen_what_was_decided_when_that_is_written_again(ulong seen)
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
