using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>How far a watcher has followed one partition.</summary>
/// <param name="Feed">An opaque ticket of the feed. 0 = none. An index means nothing in another feed.</param>
/// <param name="Index">The watcher has all changes up to this log index.</param>
/// <param name="NextKey">Where its listing continues. Empty if the listing is complete.</param>
internal readonly record struct FeedPosition(ushort Partition, ulong Feed = 0, ulong Index = 0, byte[]? NextKey = null)
{
    public bool IsListing => NextKey is { Length: > 0 };

    internal static FeedPosition Read(ref WireReader reader) =>
        new(reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadBytes16() is { IsEmpty: false } key ? key.ToArray() : null);

    internal static void Write(ref WireWriter writer, FeedPosition position)
    {
        writer.UInt16(position.Partition);
        writer.UInt64(position.Feed);
        writer.UInt64(position.Index);
        writer.Bytes16(position.NextKey);
    }
}

/// <summary>
/// The long poll of a watch: it asks one node for the changes of a prefix in some partitions.
/// <code>
/// u16 node, u8 flags (1 one key, 2 keys only, 4 queued, 8 no listing), u16 partitions of the cluster, u64 watcher, u32 wait in ms, u16 n + n bytes prefix,
/// list of positions, each: u16 partition, u64 feed, u64 index, u16 n + n bytes next key
/// </code>
/// </summary>
internal sealed record ChangesRequest
{
    /// <summary>The bits of <see cref="Watcher"/> that are the <see cref="Place"/>.</summary>
    internal const ulong PlaceMask = (1UL << 48) - 1;

    /// <summary>The node that must answer. 0 = the one that receives it.</summary>
    public ushort Node { get; init; }

    public required ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>Whether <see cref="Prefix"/> is a whole key.</summary>
    public bool IsKey { get; init; }

    public bool KeysOnly { get; init; }

    /// <summary>Whether the watcher waits for a lock. A delete then wakes only the earliest waiter at once, and the others when the key rests.</summary>
    public bool IsQueued { get; init; }

    /// <summary>Whether every listing is empty. The watcher then learns only of changes, and reads the records itself.</summary>
    public bool SkipsListings { get; init; }

    /// <summary>How many partitions the watcher takes the cluster to have. With a wrong number, it would miss keys.</summary>
    public required ushort PartitionCount { get; init; }

    /// <summary>A random id of the watch. A node holds only the latest poll of a watcher, and answers the one before.</summary>
    public required ulong Watcher { get; init; }

    /// <summary>
    /// Names the place of a queued watch. Two watches of one waiter differ in the other bits. With the same id, their
    /// polls would replace each other without end.
    /// </summary>
    internal ulong Place => Watcher & PlaceMask;

    /// <summary>How long the node holds the poll if there is no news.</summary>
    public uint WaitMs { get; init; }

    /// <summary>In ascending order of partitions. A poll without positions only ends the watcher's earlier poll.</summary>
    public required FeedPosition[] Positions { get; init; }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Node);
        writer.UInt8((byte)((IsKey ? 1 : 0) | (KeysOnly ? 2 : 0) | (IsQueued ? 4 : 0) | (SkipsListings ? 8 : 0)));
        writer.UInt16(PartitionCount);
        writer.UInt64(Watcher);
        writer.UInt32(WaitMs);
        writer.Bytes16(Prefix.Span);
        writer.List(Positions, FeedPosition.Write);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed. <see cref="Check"/> checks the limits.</exception>
    public static ChangesRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (node, flags) = (reader.ReadUInt16(), reader.ReadFlags(known: 15));
        var request = new ChangesRequest
        {
            Node = node,
            IsKey = (flags & 1) != 0,
            KeysOnly = (flags & 2) != 0,
            IsQueued = (flags & 4) != 0,
            SkipsListings = (flags & 8) != 0,
            PartitionCount = reader.ReadUInt16(),
            Watcher = reader.ReadUInt64(),
            WaitMs = reader.ReadUInt32(),
            Prefix = reader.ReadBytes16().ToArray(),
            Positions = reader.ReadList(FeedPosition.Read, Limits.MaxPartitions),
        };
        reader.End();
        return request;
    }

    /// <inheritdoc cref="ScanRequest.PrefixIn"/>
    internal static ReadOnlySpan<byte> PrefixIn(ReadOnlySpan<byte> body, out bool isKey)
    {
        var reader = new WireReader(body);
        isKey = (reader.ReadBytes(1 + (2 * sizeof(ushort)) + sizeof(ulong) + sizeof(uint))[sizeof(ushort)] & 1) != 0;
        return reader.ReadBytes16();
    }

    /// <summary>Null if nothing is wrong.</summary>
    public RequestFault? Check()
    {
        if ((IsKey || !Prefix.IsEmpty) && RequestFault.OfKey(Prefix.Span) is { } fault) return fault;
        if (WaitMs > Limits.PollMs) return RequestFault.TooLarge($"a poll waits at most {Limits.PollMs} ms");
        var before = -1;
        foreach (var position in Positions)
        {
            if (position.Partition <= before || position.Partition >= PartitionCount)
                return RequestFault.Invalid("a poll names partitions of the cluster, in ascending order");
            if (position.IsListing && !Covers(position.NextKey)) return RequestFault.Invalid("a listing continues at a key with the watched prefix");
            before = position.Partition;
        }

        return null;
    }

    private bool Covers(ReadOnlySpan<byte> key) =>
        key.Length <= (IsKey ? Prefix.Length : Limits.KeyBytes) && key.StartsWith(Prefix.Span);
}
