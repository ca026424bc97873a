using System.Collections.Concurrent;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using KvStore.Tests.Releases;

namespace KvStore.Tests.Qualification.Hosts;

/// <summary>Makes strong writes of new keys, and looks for the acknowledged ones in replicas and backups.</summary>
/// <param name="connection">The connection string of a token that may write.</param>
internal sealed class AcknowledgedWrites(Checks checks, string connection, int valueBytes, CancellationToken stop)
{
    public const string Prefix = "written/";

    private const int Writers = 8;

    private readonly ConcurrentQueue<StoredValue> _records = new();
    private int _keys;

    public int Count => _records.Count;

    private KvClientOptions Options => KvClientOptions.Parse(connection) with
    {
        Timeout = TimeSpan.FromSeconds(30),
        ConnectTimeout = TimeSpan.FromSeconds(30),
        PingInterval = TimeSpan.FromMinutes(1),
    };

    /// <summary>Records a write of another client.</summary>
    public void Add(string key, byte[] value) =>
        _records.Enqueue(StoredValue.Of(Encoding.UTF8.GetBytes(key), value, 0));

    /// <summary>Writes until so many more are acknowledged, and returns the names of their primaries.</summary>
    /// <param name="fault">It runs at that point, while the writes continue.</param>
    public async Task<string[]> WriteAsync(int count, Action? fault = null)
    {
        await using var client = await ConnectAsync();
        var members = (await client.Admin.TopologyAsync(cancellation: stop)).Members;
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var primaries = new ConcurrentQueue<ushort>();
        var lastError = "none";
        var writers = Task.WhenAll(Enumerable.Range(0, Writers).Select(_ => Task.Run(LoopAsync, stop)));
        try
        {
            Eventually.Holds(
                () => $"{primaries.Count}; the last error: {lastError}", _ => primaries.Count >= count,
                what: $"{count} writes are acknowledged");
            fault?.Invoke();
        }
        finally
        {
            await end.CancelAsync();
            await writers;
        }

        return [.. members.Where(member => primaries.Contains(member.Node)).Select(member => member.Name)];

        async Task LoopAsync()
        {
            while (!end.IsCancellationRequested && (fault is not null || primaries.Count < count))
            {
                var key = $"{Prefix}{Interlocked.Increment(ref _keys)}";
                var value = RandomNumberGenerator.GetBytes(valueBytes);
                try
                {
                    var put = await client.PutAsync(Encoding.UTF8.GetBytes(key), value, WriteOptions.Strong, end.Token);
                    Add(key, value);
                    primaries.Enqueue(put.Primary);
                }
                catch (Exception error) when (error is KvException or OperationCanceledException)
                {
                    lastError = error.Message;
                }
            }
        }
    }

    /// <summary>Checks that the output of `kvctl snapshot export` has every acknowledged write.</summary>
    public void CheckExport(string claim, string lines) => Report(claim, Missing(StoredValue.Parse(lines)));

    /// <summary>Checks that a node serves every acknowledged write from its own replicas, which may lag.</summary>
    public async Task CheckReplicaAsync(string claim, string endpoint)
    {
        string? problem = null;
        try
        {
            await Eventually.HoldsAsync(async () => (problem = await MissingAtAsync(endpoint)) is null);
        }
        catch (TimeoutException) when (problem is not null)
        {
            // The check reports the last attempt.
        }

        Report(claim, problem);
    }

    /// <summary>Scrubs all partitions. A scrub that replaces a replica fails the check.</summary>
    public void CheckScrub(string claim, string socket)
    {
        var scrub = Kvctl.Run(socket, "repair", "--timeout", "2m");
        checks.Check(claim, scrub.ExitCode == 0 && scrub.Out.Contains("are identical and intact"), $"{scrub}");
    }

    /// <summary>Retries, because a node learns of a new token a moment after its creation.</summary>
    private async Task<KvClient> ConnectAsync()
    {
        Task<KvClient> attempt = null!;
        var waited = Stopwatch.StartNew();
        await Eventually.HoldsAsync(async () =>
        {
            await Task.WhenAny(attempt = KvClient.ConnectAsync(Options, stop));
            return !attempt.IsFaulted || waited.Elapsed > Options.Timeout;
        });
        return await attempt;
    }

    private async Task<string?> MissingAtAsync(string endpoint)
    {
        try
        {
            var options = Options with { Endpoints = [endpoint], CoordinatorOnly = true };
            await using var client = await KvClient.ConnectAsync(options, stop);
            var members = (await client.Admin.TopologyAsync(cancellation: stop)).Members;
            var node = members.Single(member => member.Address == endpoint).Node;
            var prefix = Encoding.UTF8.GetBytes(Prefix);
            var scan = new ScanRequest { Prefix = prefix, Consistency = ReadConsistency.Nearest };
            var found = new List<StoredValue>();
            await foreach (var page in client.ScanAsync(scan, cancellation: stop))
            {
                if (page.Served.Any(served => served.Node != node)) return "another node has served a part of the scan";
                found.AddRange(page.Records.Select(record => StoredValue.Of(record.Key.Span, record.Value.Span, 0)));
            }

            return Missing(found);
        }
        catch (KvException error)
        {
            return error.Message;
        }
    }

    private string? Missing(List<StoredValue> found) => _records.Except(found).ToList() is [var first, ..] missing
        ? $"{missing.Count} are missing or changed, such as {first.Key}"
        : null;

    private void Report(string claim, string? problem) =>
        checks.Check($"{claim} ({Count} writes)", problem is null, problem ?? "");
}
