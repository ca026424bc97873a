using System.Text.Json.Serialization;

namespace KvStore.Protocol.Messages;

/// <summary>One record of a page.</summary>
/// <param name="Value">Empty if only keys were requested.</param>
/// <param name="ExpiresAtMs">Milliseconds since the Unix epoch; null = never.</param>
public readonly record struct ScanRecord(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, WireRevision Revision, ulong? ExpiresAtMs)
{
    /// <summary>The id of the lease to which the record is attached. 0 = none.</summary>
    public ulong Lease { get; init; }

    /// <summary>The key as text.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string KeyText => Utf8Text.OfKey(Key.Span);

    /// <summary>The value as text.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string ValueText => Utf8Text.OfValue(Value.Span, Key.Span);

    /// <summary>Returns "key = value" for people, on one line.</summary>
    public override string ToString() => $"{Utf8Text.Display(Key.Span)} = {Utf8Text.Display(Value.Span)}";
}

/// <summary>A node, and for how many partitions it answered.</summary>
public readonly record struct ScanServer(ushort Node, ushort Partitions);

/// <summary>
/// Records in key order, and how they were read. The records of one partition are all of one applied index. A page is not a snapshot across
/// partitions.
/// </summary>
public sealed record ScanPage
{
    /// <summary>The records. The list may be empty even if more follow, when the page has skipped many tombstones.</summary>
    public required IReadOnlyList<ScanRecord> Records { get; init; }

    /// <summary>Whether there may be more. Then ask again with <see cref="Cursor"/>.</summary>
    public bool More { get; init; }

    /// <summary>Where the next page begins. Empty unless there is more.</summary>
    public ReadOnlyMemory<byte> Cursor { get; init; }

    /// <summary>
    /// Only from one node to another: the cursor is the key of the first record, which is larger than the limit of bytes, and was not read.
    /// </summary>
    public bool IsTooLarge { get; init; }

    public ReadConsistency Achieved { get; init; } = ReadConsistency.Local;

    /// <summary>Whether at least one replica that answered was cut off from its primary.</summary>
    public bool Detached { get; init; }

    /// <summary>The staleness bound of the records, in milliseconds. Null = at least one partition has no bound.</summary>
    public ulong? StalenessMs { get; init; }

    /// <summary>The nodes that answered.</summary>
    public IReadOnlyList<ScanServer> Served { get; init; } = [];
}
