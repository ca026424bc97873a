using System.Collections.Immutable;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Watching;

/// <summary>The records of a watch, and the events that have changed them since the last update.</summary>
internal sealed class WatchCopy
{
    /// <summary>The memory of a record beside its key and value.</summary>
    private const int RecordOverhead = 300;

    private readonly ImmutableSortedDictionary<ReadOnlyMemory<byte>, ScanRecord>.Builder _records =
        ImmutableSortedDictionary.CreateBuilder<ReadOnlyMemory<byte>, ScanRecord>(KeyComparer.Instance);

    private List<WatchEvent> _events = [];

    /// <summary>Whether the first update was taken. Changes before it are no events.</summary>
    public bool IsShown { get; private set; }

    public bool HasEvents => _events.Count > 0;

    public long Bytes { get; private set; }

    public static long BytesOf(in ScanRecord? record) => record is { } known ? RecordOverhead + known.Key.Length + known.Value.Length : 0;

    public ScanRecord? Find(ReadOnlyMemory<byte> key) => _records.TryGetValue(key, out var record) ? record : null;

    public void Apply(WatchEvent change)
    {
        // The old key would keep the old value in memory, because the two share an array.
        if (change.Previous is not null) _records.Remove(change.Key);
        if (change.Record is { } record) _records.Add(record.Key, record);
        Bytes += BytesOf(change.Record) - BytesOf(change.Previous);
        if (IsShown) _events.Add(change);
    }

    public WatchUpdate TakeUpdate(string? staleReason)
    {
        var events = IsShown ? _events
            : [.. _records.Values.Select(record => new WatchEvent { Key = record.Key, Record = record, Revision = record.Revision })];
        (_events, IsShown) = ([], true);
        return new WatchUpdate { Events = events, Records = _records.ToImmutable(), StaleReason = staleReason };
    }
}
