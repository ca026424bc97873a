using System.Buffers.Binary;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>Receives a log entry that a primary sends.</summary>
/// <param name="payload">The payload, or only its beginning for a large entry.</param>
internal delegate void EntrySent(PartitionId partition, LogIndex index, Term term, ReadOnlySpan<byte> payload);

/// <summary>Finds log entries in what nodes send to each other.</summary>
internal static class SentEntries
{
    public static void Read(PeerFrame type, ReadOnlySpan<byte> body, EntrySent sent)
    {
        if (type == PeerFrame.Fragment) ReadFragment(body, sent);
        if (type != PeerFrame.Raft) return;
        while (RaftBatch.TryTake(ref body, out var partition, out var bytes))
        {
            if (!RaftBatch.TryDecode(bytes, out var message, out var entries) || message.Type != RaftMessageType.Append) continue;
            for (var index = message.Index.Next; RaftBatch.TryTakeEntry(ref entries, out var term, out var payload); index = index.Next)
                sent(partition, index, term, payload);
        }
    }

    /// <summary>A large entry goes alone, and its first fragment has its head.</summary>
    private static void ReadFragment(ReadOnlySpan<byte> fragment, EntrySent sent)
    {
        const int entry = FragmentSender.HeadBytes + RaftBatch.HeaderSize;
        const int payload = entry + RaftBatch.EntryHeaderSize;
        if (fragment.Length < payload + MergeHead.End || fragment[0] != (byte)PeerFrame.Raft || BinaryPrimitives.ReadUInt32LittleEndian(fragment[13..]) != 0)
            return;
        var message = fragment[FragmentSender.HeadBytes..];
        var index = new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(message[36..])).Next;
        sent(new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(message[4..])), index,
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(fragment[entry..])), fragment[payload..]);
    }
}
