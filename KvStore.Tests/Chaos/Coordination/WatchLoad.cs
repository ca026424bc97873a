using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>
/// Watchers, and a writer that changes the keys below <see cref="Prefix"/>. It puts and deletes them in pairs, by strong batches, and some pairs expire.
/// It pauses while the copies are compared with a quorum scan.
/// </summary>
internal sealed class WatchLoad : IAsyncDisposable
{
    public const string Prefix = CoordinationLoad.Prefix + "pairs/";

    /// <summary>The end of a value that has a time to live.</summary>
    public const string Expires = "+ttl";

    private const int Pairs = 100;
    private const int WritePeriodMs = 40;
    private const int EnoughChanges = 100;
    private const int MaxTtlMs = 5_000;
    private static readonly TimeSpan s_equalWithin = TimeSpan.FromSeconds(5);

    /// <summary>An HTTP client notices a dead node only when its wait of ten seconds and its timeout have passed.</summary>
    private static readonly TimeSpan s_scriptEqualWithin = TimeSpan.FromSeconds(25);

    private static readonly TimeSpan s_giveUpAfter = TimeSpan.FromSeconds(45);
    private static readonly WriteOptions s_write = WriteOptions.Strong with { Timeout = TimeSpan.FromMilliseconds(500) };

    private readonly KvClient _client;
    private readonly int _partitions;
    private readonly ChaosJournal _journal;
    private readonly Prng _random;
    private readonly List<Watcher> _watchers = [];
    private readonly HashSet<Watcher> _unrouted = [];
    private readonly ushort[] _firstMembers;
    private readonly SemaphoreSlim _writing = new(1);
    private readonly CancellationTokenSource _stopWriting = new();
    private readonly Task _writer;
    private int _comparisons;
    private double _longestSeconds;

    public WatchLoad(KvClient client, int partitions, ChaosJournal journal, Prng random)
    {
        (_client, _partitions, _journal, _random) = (client, partitions, journal, random);
        _firstMembers = [.. client.KnownTopology!.Members.Select(member => member.Node)];
        _writer = ClientLoop.RunAsync("the writer of pairs", WritePeriodMs, WriteAsync, journal, _stopWriting.Token);
    }

    /// <summary>Other processes that watch the pairs.</summary>
    public List<ScriptClient> Scripts { get; } = [];

    public string Summary => string.Create(CultureInfo.InvariantCulture,
        $"watchers: {_watchers.Count}, with {_watchers.Sum(each => each.Changes)} changes ({_watchers.Sum(each => each.Gaps)} after a gap); "
        + $"a copy equalled a quorum scan {_comparisons} times, after at most {_longestSeconds:F1} s");

    /// <summary>Adds a watcher. If the prefix is not that of the pairs, its copy is compared only after the writing has stopped.</summary>
    public void Watch(KvClient client, string prefix)
    {
        _watchers.Add(new Watcher(_watchers.Count + 1, client, prefix, _partitions, _journal));
        if (client.KnownTopology is null) _unrouted.Add(_watchers[^1]);
    }

    /// <summary>Compares the copies with quorum scans. The faults must have healed.</summary>
    /// <returns>Whether all became equal in time.</returns>
    public async Task<bool> CompareAsync()
    {
        var watch = Stopwatch.StartNew();
        await _writing.WaitAsync();
        try
        {
            var compared = _watchers.Where(each => (each.IsOfPairs || _writer.IsCompleted) && HasEndpoint(each));
            var results = await Task.WhenAll(compared.Select(each => CompareAsync(each, watch))
                .Concat(Scripts.Select(each => CompareAsync(each, watch))));
            _comparisons += results.Count(isEqual => isEqual);
            _longestSeconds = Math.Max(_longestSeconds, watch.Elapsed.TotalSeconds);
            return results.All(isEqual => isEqual);
        }
        finally
        {
            _writing.Release();
        }
    }

    /// <summary>Waits until each watcher has seen many more changes.</summary>
    public Task AwaitChangesAsync() => Task.WhenAll(_watchers.Select(each => (Watcher: each, Enough: each.Changes + EnoughChanges))
        .Select(each => Eventually.HoldsAsync(() => each.Watcher.Changes >= each.Enough, s_giveUpAfter)));

    /// <summary>A forced recovery follows, after which a copy may go back.</summary>
    public void AllowRollback() => _watchers.ForEach(each => each.MayGoBack = true);

    public async Task StopWritingAsync()
    {
        await _stopWriting.CancelAsync();
        await _writer;
    }

    public async ValueTask DisposeAsync()
    {
        await StopWritingAsync();
        foreach (var watcher in _watchers) await watcher.DisposeAsync();
        Scripts.ForEach(script => script.Dispose());
        _stopWriting.Dispose();
        _writing.Dispose();
    }

    /// <summary>A client that does not route knows only the first members, and a long run replaces them all.</summary>
    private bool HasEndpoint(Watcher watcher) => !_unrouted.Contains(watcher)
        || _client.KnownTopology!.Members.Any(member => member.State != MemberState.Vacant && _firstMembers.Contains(member.Node));

    private async Task<bool> CompareAsync(Watcher watcher, Stopwatch watch)
    {
        var difference = await DifferenceAsync(watcher.Prefix, watcher.DifferencesTo, watch, s_equalWithin);

        // The topology may have been outdated at the start, if the watcher's last endpoint was removed just before.
        return !HasEndpoint(watcher) || IsEqual($"{watcher}", difference, watch);
    }

    private async Task<bool> CompareAsync(ScriptClient script, Stopwatch watch)
    {
        return IsEqual($"{script}", await DifferenceAsync(Prefix, DifferencesTo, watch, s_scriptEqualWithin), watch);

        List<CopyDifference> DifferencesTo(IReadOnlyList<ScanRecord> scanned) =>
            script.DifferenceTo(scanned) is { } description ? [new(description)] : [];
    }

    private bool IsEqual(string watcher, string? difference, Stopwatch watch)
    {
        if (difference is not null)
            _journal.Problem("watch", $"{watch.ElapsedMilliseconds} ms after the faults had healed, {watcher}: {difference}");
        return difference is null;
    }

    /// <summary>
    /// Only a scan that began after the limit proves a violation: a slow or failed scan says nothing about the watcher.
    /// Records still expire after the writer has paused. The limit for an expiry begins when a scan first shows it.
    /// </summary>
    private async Task<string?> DifferenceAsync(
        string prefix, Func<IReadOnlyList<ScanRecord>, List<CopyDifference>> differencesTo, Stopwatch watch, TimeSpan limit)
    {
        var since = new Dictionary<CopyDifference, TimeSpan>();
        string? difference = null;
        try
        {
            await Eventually.HoldsAsync(IsDecidedAsync, s_giveUpAfter);
        }
        catch (TimeoutException)
        {
            // The last failure of a scan is reported below.
        }

        return difference;

        async Task<bool> IsDecidedAsync()
        {
            var began = watch.Elapsed;
            try
            {
                var differences = differencesTo(await ScanAsync(prefix));
                foreach (var each in differences) since.TryAdd(each, each.MayBeExpiry ? watch.Elapsed : TimeSpan.Zero);
                var oldest = differences.MinBy(each => since[each]);
                difference = oldest?.Description;
                return oldest is null || began > since[oldest] + limit;
            }
            catch (KvException failure)
            {
                difference = $"no quorum scan succeeds: {failure.Message}";
                return false;
            }
        }
    }

    private async Task<List<ScanRecord>> ScanAsync(string prefix)
    {
        var records = new List<ScanRecord>();
        var request = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = Encoding.UTF8.GetBytes(prefix), LimitBytes = 4 << 20 };
        await foreach (var page in _client.ScanAsync(request)) records.AddRange(page.Records);
        return records;
    }

    private async Task WriteAsync()
    {
        var (pair, kind) = (_random.Next(Pairs), _random.Next(4));
        var value = Encoding.UTF8.GetBytes($"{_journal.NowNs}{(kind == 1 ? Expires : "")}");
        var ttlMs = kind == 1 ? (ulong)_random.Next(100, MaxTtlMs) : 0;
        var batch = "ab".Select(half => Encoding.UTF8.GetBytes($"{Prefix}{{{pair}}}{half}"))
            .Select(key => kind == 0 ? new WriteOperation(WriteKind.Delete, key) : new WriteOperation(WriteKind.Put, key, value, ttlMs)).ToArray();
        await _writing.WaitAsync();
        try
        {
            await _client.BatchAsync(batch, s_write);
        }
        finally
        {
            _writing.Release();
        }
    }
}
