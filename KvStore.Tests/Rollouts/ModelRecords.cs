using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Rollouts;

/// <summary>The cluster's records at each tick of a <see cref="RolloutRun"/>.</summary>
internal sealed class ModelRecords
{
    private readonly SortedDictionary<string, ScanRecord> _records = new(StringComparer.Ordinal);
    private readonly List<Dictionary<ServiceSource, (RecordDigest Digest, string Values)>> _ticks = [];
    private readonly List<WatchEvent> _events = [];
    private ulong _index;

    public static ServiceSource[] Sources { get; } = [.. "a/env/ a/host/ b/ a/".Split(' ').Select(Reports.Source)];

    /// <summary>The changes that have led to the last tick.</summary>
    public WatchEvent[] Changes { get; private set; } = [];

    public (RecordDigest Digest, string Values) this[int tick, ServiceSource source] => _ticks[Math.Max(tick, 0)][source];

    public bool Has(string key) => _records.ContainsKey(key);

    /// <param name="value">Null deletes the key.</param>
    public void Write(string key, string? value)
    {
        var (bytes, revision) = (Encoding.UTF8.GetBytes(key), new WireRevision(1, ++_index, _index, 1));
        ScanRecord? previous = _records.Remove(key, out var old) ? old : null;
        ScanRecord? record = value is null ? null : _records[key] = new(bytes, Encoding.UTF8.GetBytes(value), revision, null);
        _events.Add(new WatchEvent { Key = bytes, Previous = previous, Record = record, Revision = revision });
    }

    public void EndTick()
    {
        _ticks.Add(_events is [] && _ticks is [.., var last] ? last : Sources.ToDictionary(source => source, StateOf));
        Changes = [.. _events];
        _events.Clear();
    }

    private (RecordDigest, string) StateOf(ServiceSource source)
    {
        var records = _records.Values.Where(record => record.Key.Span.StartsWith(source.Prefix)).ToList();
        return (RecordDigest.Of(records), string.Join(' ', records.Select(record => $"{record.KeyText}={record.ValueText}")));
    }
}
