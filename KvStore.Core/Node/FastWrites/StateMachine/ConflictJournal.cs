using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>Keeps the writes that lost a conflict, as system records of their partition.</summary>
internal static class ConflictJournal
{
    private const byte Prefix = (byte)'c';

    /// <summary>The retention time of a conflict.</summary>
    private const ulong RetentionMs = 30UL * 24 * 60 * 60 * 1_000;

    /// <summary>The size of an answer, unless its first conflict is larger.</summary>
    private const int AnswerBytes = 1 << 20;

    /// <param name="entry">The revision of the Merge entry that found the conflict.</param>
    /// <param name="operation">The position of the operation in that entry, from 0.</param>
    public static void Add(PartitionStore store, Revision entry, int operation, Conflict conflict)
    {
        var value = new ByteBuffer();
        conflict.Encode(value);
        var untilMs = entry.Timestamp.WallMs + (long)RetentionMs;
        store.PutSystem(entry.Version.Index, KeyOf(entry.Version.Index.Value, (ushort)operation), value.Written, new RecordInfo(entry, untilMs, false));
        store.RetainedBytes += value.Length;
    }

    /// <summary>Returns the key and the size of each conflict, the oldest first. May block on the disk.</summary>
    public static List<(byte[] Key, int Bytes)> Measure(in ReadView system, long nowMs)
    {
        var found = new List<(byte[], int)>();
        for (var records = system.Scan([Prefix], [Prefix + 1], includeOverlay: false); records.MoveNext();)
            if (!records.Info.IsDead(nowMs)) found.Add((records.Key.ToArray(), RecordHeader.MaxBytes + records.ValueBytes));
        return found;
    }

    /// <summary>u8 'c', u64 index of the entry and u16 position in it, both big-endian, so that older conflicts come first.</summary>
    public static byte[] KeyOf(ulong index, ushort operation)
    {
        var key = new byte[11];
        key[0] = Prefix;
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(1), index);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(9), operation);
        return key;
    }

    /// <summary>Lists as many conflicts as fit into one answer, beginning at <paramref name="from"/>. May block on the disk.</summary>
    /// <param name="view">A view of the partition's system records.</param>
    /// <param name="nowMs">The time by which records expire.</param>
    /// <exception cref="KvStore.Core.Io.CorruptionException">The journal is corrupt on this node.</exception>
    public static ConflictsReply ListFrom(in ReadView view, ConflictId from, long nowMs)
    {
        var found = new List<KeptConflict>();
        var bytes = 0L;
        var records = view.Scan(KeyOf(from.Index, from.Operation), [Prefix + 1], includeOverlay: false);
        while (records.MoveNext())
        {
            if (records.Info.IsDead(nowMs)) continue;
            var value = records.Value;
            bytes += value.Length;
            if (found.Count == ConflictsReply.MostConflicts || (found.Count > 0 && bytes > AnswerBytes)) return new ConflictsReply(More: true, found);
            found.Add(new KeptConflict(IdOf(from.Partition, records.Key), Conflict.Decode(value)));
        }

        return new ConflictsReply(More: false, found);
    }

    private static ConflictId IdOf(ushort partition, ReadOnlySpan<byte> key) =>
        new(partition, BinaryPrimitives.ReadUInt64BigEndian(key[1..]), BinaryPrimitives.ReadUInt16BigEndian(key[9..]));
}
