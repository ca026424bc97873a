using KvStore.Core.Io;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Keeps a random sample of the latest requests, in at most 3 MiB. It takes one request in <see cref="Draw"/>'s weight, which follows the load. Any thread.
/// </summary>
internal sealed class RequestSampler(IClock clock)
{
    /// <summary>A key with 1 % of a node's load then has 25 samples in the window.</summary>
    private const int SamplesPerSecond = 500;

    private const int MaxKeyBytes = 256;

    /// <summary>An estimate from fewer samples of a key would be mostly chance.</summary>
    private const int MinSamples = 3;

    private readonly Sample[] _ring = new Sample[8_192];
    private readonly Lock _gate = new();
    private int _next;
    private volatile int _weight = 1;
    private int _samplesAtWeight;
    private long _requestsThisSecond;

    /// <summary>Returns for how many requests this one stands. 0 means that the caller must not add it.</summary>
    public int Draw() => _weight is var weight && (weight == 1 || Random.Shared.Next(weight) == 0) ? weight : 0;

    /// <param name="key">One of the request's keys, chosen at random. Empty if it has none.</param>
    /// <param name="keys">How many keys it has.</param>
    public void Add(int weight, Author client, bool isWrite, ReadOnlySpan<byte> key, bool isPrefix = false, int keys = 1)
    {
        var kept = key[..Math.Min(key.Length, MaxKeyBytes)].ToArray();
        Add(new ActivityRow(client, kept, isPrefix || kept.Length < key.Length, isWrite ? 0 : weight, isWrite ? weight : 0, Errors: 0), keys);
    }

    public void AddError(int weight, Author client) => Add(new ActivityRow(client, [], IsPrefix: false, Reads: 0, Writes: 0, weight), keys: 0);

    /// <summary>Adapts the weight to the load of the last second. The owner calls it once a second.</summary>
    public void Tick()
    {
        lock (_gate) (_weight, _samplesAtWeight, _requestsThisSecond) = ((int)Math.Max(1, _requestsThisSecond / SamplesPerSecond), 0, 0);
    }

    public ActivityReply Read(ActivityFilter filter)
    {
        var sinceNs = clock.BootTimeNs - (ActivityReply.WindowSeconds * 1_000_000_000L);
        Sample[] latest;
        lock (_gate) latest = Array.FindAll(_ring, sample => sample.Row is not null && sample.AtNs > sinceNs);
        var isComplete = latest.All(sample => sample.Row!.Requests <= 1);
        var clients = latest.Select(sample => sample.Row!).Where(row => filter.Covers(row.Key) || row.Client.TokenName == filter.Token);
        var keys = latest.Where(sample => filter.ShowsKeys && sample.Row!.Key.Length > 0 && filter.Covers(sample.Row.Key))
            .Select(sample => sample.Row! with { Reads = sample.Row.Reads * sample.Keys, Writes = sample.Row.Writes * sample.Keys })
            .GroupBy(ActivityReply.NameOf)
            .Where(rows => rows.Count() >= MinSamples || (isComplete && rows.All(row => row.Requests == 1)));
        return ActivityReply.Sum(clients, keys.SelectMany(rows => rows), missing: []);
    }

    private void Add(ActivityRow row, int keys)
    {
        lock (_gate)
        {
            _ring[_next] = new Sample(clock.BootTimeNs, row, keys);
            _next = (_next + 1) % _ring.Length;
            _requestsThisSecond += row.Requests + row.Errors;

            // A burst must not overwrite the whole window before the next tick.
            if (++_samplesAtWeight == SamplesPerSecond * 3 / 2) (_weight, _samplesAtWeight) = (_weight * 4, SamplesPerSecond);
        }
    }

    /// <param name="Row">Null in a slot that was never used.</param>
    private readonly record struct Sample(long AtNs, ActivityRow? Row, int Keys);
}
