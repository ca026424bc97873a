using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What a log entry did to a key.</summary>
internal enum ChangeKind : byte
{
    Put = 1,
    Delete = 2,

    /// <summary>The key was deleted, because its lease ended.</summary>
    LeaseEnded = 3,
}

/// <summary>One change, or one record of a listing, which counts as a put. A deletion has no value.</summary>
internal readonly record struct KeyChange(ChangeKind Kind, ScanRecord Record)
{
    /// <summary>Its size in a reply.</summary>
    public int Bytes => 1 + ScanReply.SizeOf(Record.Key.Length + Record.Value.Length, Record.Lease);
}

/// <summary>The news of one partition.</summary>
internal sealed record PartitionChanges
{
    /// <summary>The position after these changes.</summary>
    public required FeedPosition Position { get; init; }

    /// <summary>Whether the old position was not valid, so that these changes begin a listing of all records.</summary>
    public bool BeginsListing { get; init; }

    /// <summary>Whether this node does not serve the partition now. Then only its number and <see cref="Primary"/> have a meaning.</summary>
    public bool IsElsewhere { get; init; }

    /// <summary>The primary, as far as the node knows. 0 = unknown.</summary>
    public ushort Primary { get; init; }

    /// <summary>Records have expired up to this time, in milliseconds since the Unix epoch. 0 if more changes wait, which may prolong them.</summary>
    public ulong TimeMs { get; init; }

    /// <summary>The changes of whole entries in the order of the log, and then a page of the listing.</summary>
    public IReadOnlyList<KeyChange> Changes { get; init; } = [];
}

/// <summary>
/// The reply to a poll.
/// <code>
/// u16 node, u8 flags (1 incomplete), u64 time, list of partitions with news, each: u8 flags (1 begins a listing, 2 elsewhere), u16 primary, u64 time,
///       a position as in the request, u32 count of changes, each: u8 kind, a record as in a ScanReply
/// u128 cluster id
/// </code>
/// </summary>
internal sealed record ChangesReply
{
    /// <summary>The node that answered.</summary>
    public required ushort Node { get; init; }

    /// <summary>Whether the reply was full. If it was not, a partition that it does not mention has no news, and <see cref="TimeMs"/> applies to it.</summary>
    public bool IsIncomplete { get; init; }

    /// <summary>The cluster time, in milliseconds since the Unix epoch.</summary>
    public required ulong TimeMs { get; init; }

    public IReadOnlyList<PartitionChanges> Partitions { get; init; } = [];

    internal UInt128 ClusterId { get; init; }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Node);
        writer.Bool(IsIncomplete);
        writer.UInt64(TimeMs);
        writer.List(Partitions, WritePartition);
        writer.UInt128(ClusterId);
        writer.Complete();
    }

    /// <summary>Each record gets its own array, because a watch may keep it long after the others.</summary>
    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ChangesReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new ChangesReply
        {
            Node = reader.ReadUInt16(),
            IsIncomplete = (reader.ReadUInt8() & 1) != 0,
            TimeMs = reader.ReadUInt64(),
            Partitions = reader.ReadList(ReadPartition, Limits.MaxPartitions),
            ClusterId = reader.ReadUInt128(),
        };
    }

    private static void WritePartition(ref WireWriter writer, PartitionChanges news)
    {
        writer.UInt8((byte)((news.BeginsListing ? 1 : 0) | (news.IsElsewhere ? 2 : 0)));
        writer.UInt16(news.Primary);
        writer.UInt64(news.TimeMs);
        FeedPosition.Write(ref writer, news.Position);
        writer.UInt32((uint)news.Changes.Count);
        foreach (var (kind, record) in news.Changes)
        {
            writer.UInt8((byte)kind);
            ScanReply.AppendRecord(ref writer, record.Key.Span, record.Value.Span, record.Revision, record.ExpiresAtMs, record.Lease);
        }
    }

    private static PartitionChanges ReadPartition(ref WireReader reader)
    {
        var flags = reader.ReadUInt8();
        return new PartitionChanges
        {
            BeginsListing = (flags & 1) != 0,
            IsElsewhere = (flags & 2) != 0,
            Primary = reader.ReadUInt16(),
            TimeMs = reader.ReadUInt64(),
            Position = FeedPosition.Read(ref reader),
            Changes = ReadChanges(ref reader),
        };
    }

    private static List<KeyChange> ReadChanges(ref WireReader reader)
    {
        var changes = new List<KeyChange>();
        for (var left = reader.ReadUInt32(); left > 0; left--)
        {
            var change = new KeyChange((ChangeKind)reader.ReadUInt8(), ScanReply.RecordIn(reader.ReadBytes32().ToArray()));
            if (change.Record.Key.IsEmpty) throw new WireException(WireError.Malformed, "a change without a key");
            changes.Add(change);
        }

        return changes;
    }
}
