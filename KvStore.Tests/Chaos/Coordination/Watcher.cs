using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>One <see cref="KvClient.WatchAsync"/> for a whole run. It builds a second copy from the events, and checks each update. Thread-safe.</summary>
internal sealed class Watcher : IAsyncDisposable
{
    private const int MaxProblems = 3;

    private readonly int _number;
    private readonly ChaosJournal _journal;
    private readonly Lock _gate = new();
    private readonly Dictionary<string, ScanRecord> _replayed = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _loop;

    /// <summary>For each partition, the highest log index that an update has shown.</summary>
    private readonly ulong[] _shownIndexes;

    private WatchUpdate? _latest;
    private int _problems;

    public Watcher(int number, KvClient client, string prefix, int partitions, ChaosJournal journal)
    {
        (_number, Prefix, _journal, _shownIndexes) = (number, prefix, journal, new ulong[partitions]);
        _loop = RunAsync(client);
    }

    public string Prefix { get; }

    public bool IsOfPairs => Prefix == WatchLoad.Prefix;

    public bool MayGoBack { get; set; }

    public int Changes { get; private set; }

    public int Gaps { get; private set; }

    /// <summary>Lists how the copy differs from the records of a scan. Empty if it is equal and not stale.</summary>
    public List<CopyDifference> DifferencesTo(IReadOnlyList<ScanRecord> scanned)
    {
        lock (_gate)
        {
            if (_latest is null) return [new("it has had no update")];
            var differences = Differences("its records", _latest.Records.Values, scanned)
                .Concat(Differences("its events", _replayed.Values, scanned)).ToList();
            if (_latest.IsStale) differences.Add(new($"it is stale: {_latest.StaleReason}"));
            return differences;
        }
    }

    public override string ToString() => $"watcher {_number} of '{Prefix}'";

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _loop;
        _stop.Dispose();
    }

    private static string NameOf(ReadOnlyMemory<byte> key) => Encoding.UTF8.GetString(key.Span);

    private static IEnumerable<CopyDifference> Differences(
        string source, IEnumerable<ScanRecord> copy, IReadOnlyList<ScanRecord> scanned)
    {
        var (watched, stored) = (copy.ToDictionary(record => NameOf(record.Key)), scanned.ToDictionary(record => NameOf(record.Key)));
        foreach (var key in watched.Keys.Union(stored.Keys))
        {
            var (one, other) = (watched.GetValueOrDefault(key), stored.GetValueOrDefault(key));
            var isAbsent = one.Revision.IsNone || other.Revision.IsNone;
            var mayBeExpiry = isAbsent && (one.ExpiresAtMs ?? other.ExpiresAtMs) is not null;
            if (one.Revision != other.Revision || one.ExpiresAtMs != other.ExpiresAtMs || !one.Value.Span.SequenceEqual(other.Value.Span))
                yield return new($"{key} is {Describe(one)} by {source}, and {Describe(other)} by a quorum scan", mayBeExpiry);
        }

        static string Describe(ScanRecord record) =>
            record.Revision.IsNone ? "absent" : $"{record.Revision} ({record.Value.Length} bytes, expiry {record.ExpiresAtMs ?? 0})";
    }

    private async Task RunAsync(KvClient client)
    {
        try
        {
            var options = new WatchOptions { Timeout = Timeout.InfiniteTimeSpan };
            await foreach (var update in client.WatchAsync(Encoding.UTF8.GetBytes(Prefix), options, _stop.Token))
                lock (_gate) Apply(update);
            Report("the watch has ended");
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The run is over.
        }
        catch (Exception failure)
        {
            Report($"the watch has failed: {failure}");
        }
    }

    private void Apply(WatchUpdate update)
    {
        var before = _shownIndexes.ToArray();
        foreach (var change in update.Events)
        {
            var (key, partition) = (NameOf(change.Key), KeyPartition.Of(change.Key.Span, _shownIndexes.Length));
            if (!change.Revision.IsNone && change.Revision.Index <= before[partition] && !MayGoBack)
                Report($"it goes back: {change.Kind} of {key} at {change.Revision}, after it has shown index {before[partition]} of partition {partition}");
            if ((change.Previous?.Revision ?? WireRevision.None) != _replayed.GetValueOrDefault(key).Revision)
                Report($"the {change.Kind} of {key} at {change.Revision} has a previous record that no event has shown");
            _shownIndexes[partition] = Math.Max(_shownIndexes[partition], change.Revision.Index);
            if (change.Record is { } record) _replayed[key] = record;
            else _replayed.Remove(key);
        }

        if (IsOfPairs)
            foreach (var pair in update.Events.Select(change => NameOf(change.Key)[..^1]))
                if (_replayed.GetValueOrDefault($"{pair}a").Revision != _replayed.GetValueOrDefault($"{pair}b").Revision) Report($"it shows half of {pair}");
        Changes += update.Events.Count;
        Gaps += update.Events.Count(change => change.IsGap);
        _latest = update;
    }

    private void Report(string problem)
    {
        if (++_problems <= MaxProblems) _journal.Problem("watch", $"{this}: {problem}");
    }
}
