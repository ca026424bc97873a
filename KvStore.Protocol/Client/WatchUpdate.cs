using System.Collections.Immutable;
using System.Text.Json.Serialization;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>What happened to a watched key.</summary>
public enum WatchEventKind
{
    Put,
    Delete,
}

/// <summary>Why a watched record is gone.</summary>
public enum DeleteCause
{
    /// <summary>The event is no deletion.</summary>
    None,

    /// <summary>A client deleted it.</summary>
    Deleted,

    /// <summary>Its lease expired, or was revoked.</summary>
    Lease,

    /// <summary>Its time to live ended.</summary>
    Expired,

    /// <summary>It vanished during a gap: see <see cref="WatchEvent.IsGap"/>.</summary>
    Unknown,
}

/// <summary>One change of a watch's copy.</summary>
public sealed record WatchEvent
{
    public required ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>The key as text.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string KeyText => Utf8Text.OfKey(Key.Span);

    /// <summary>The new value as text. Null for a deletion.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string? ValueText => Record?.ValueText;

    public WatchEventKind Kind => Record is null ? WatchEventKind.Delete : WatchEventKind.Put;

    /// <summary>The new record. Null for a deletion.</summary>
    public ScanRecord? Record { get; init; }

    /// <summary>The record that the copy had before. Null if it had none.</summary>
    public ScanRecord? Previous { get; init; }

    public DeleteCause Cause { get; init; }

    /// <summary>The revision of the change. None for an expiry, and for a deletion during a gap.</summary>
    public WireRevision Revision { get; init; }

    /// <summary>
    /// Whether the watch found the change by comparing its copy with the partition, after a failover or because it was slow. It may have missed changes
    /// between <see cref="Previous"/> and this one.
    /// </summary>
    public bool IsGap { get; init; }

    /// <summary>Returns "put key = value" or "delete key" for people, on one line.</summary>
    public override string ToString() => Record is { } record ? $"put {record}" : $"delete {Utf8Text.Display(Key.Span)}";
}

/// <summary>
/// The state of a watch, and the changes since the update before. For each partition, the records are a state that was committed, with whole batches.
/// Partitions have no common order. An update never changes, so any thread may keep it.
/// </summary>
public sealed class WatchUpdate
{
    /// <summary>The first update has a put for each record. An update has no events if only <see cref="IsStale"/> has changed.</summary>
    public required IReadOnlyList<WatchEvent> Events { get; init; }

    /// <summary>All watched records after these events, in key order.</summary>
    public required IReadOnlyDictionary<ReadOnlyMemory<byte>, ScanRecord> Records { get; init; }

    /// <summary>Whether the watch has been unable to follow a partition for two seconds. It keeps its records, and catches up by itself.</summary>
    public bool IsStale => StaleReason is not null;

    /// <summary>Why the watch is stale. Null if it is not.</summary>
    public string? StaleReason { get; init; }

    /// <summary>The cluster that the records come from. The watch of a client sets it before it yields.</summary>
    internal UInt128 ClusterId { get; set; }

    /// <summary>Returns a first update with these records, for a fake of <see cref="IKvClient"/>.</summary>
    public static WatchUpdate Of(params IEnumerable<ScanRecord> records)
    {
        var copy = records.ToImmutableSortedDictionary(record => record.Key, record => record, KeyComparer.Instance);
        var puts = copy.Values.Select(put => new WatchEvent { Key = put.Key, Record = put, Revision = put.Revision });
        return new WatchUpdate { Events = [.. puts], Records = copy };
    }

    /// <summary>Returns one of the <see cref="Records"/>, or null if the key has none.</summary>
    public ScanRecord? Find(KvBytes key) => Records.TryGetValue(key.Encode(nameof(key)), out var record) ? record : null;

    internal WatchUpdate AsStale(string reason) =>
        new() { Events = [], Records = Records, StaleReason = reason, ClusterId = ClusterId };
}
