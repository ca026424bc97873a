using System.Text;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>A node was down for longer than the WAL is retained.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class SnapshotCatchUpTests
{
    private const int Writers = 8;
    private const int Keys = 3_000;
    private const int Partitions = 16;

    // One flush of the memtables is far more than a segment, so the WAL is recycled while the node is down.
    private static readonly Dictionary<string, string> SmallLog = new()
    {
        ["KVD_STORAGE__MEMTABLE"] = "1MiB",
        ["KVD_STORAGE__WAL_SEGMENT"] = "1MiB",
        ["KVD_STORAGE__WAL_RETENTION"] = "2MiB",
    };

    [Test]
    public async Task A_node_past_the_retained_log_catches_up_by_snapshot_and_tail_under_load_and_is_equal()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = Partitions, Variables = SmallLog });
        var away = cluster.Nodes[2];
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)] });
        var written = 0L;
        using var stop = new CancellationTokenSource();
        var writers = Enumerable.Range(0, Writers).Select(w => Task.Run(() => WriteAsync(w))).ToArray();

        Eventually.Holds(() => Volatile.Read(ref written) > 200);
        away.Kill();
        var killed = Volatile.Read(ref written);
        Eventually.Holds(() => Volatile.Read(ref written) > killed + 5_000);
        away.Start();
        var restarted = Volatile.Read(ref written);
        Eventually.Holds(() => away.Log.Contains("installed a snapshot", StringComparison.Ordinal));

        // These writes are the tail: they arrive during and after the snapshot transfer.
        Eventually.Holds(() => Volatile.Read(ref written) > restarted + 500);
        await stop.CancelAsync();
        await Task.WhenAll(writers);
        var contents = await ReplicaContents.EqualOnAll(cluster, TimeSpan.FromSeconds(30));
        contents.Records.ShouldBeGreaterThan(Keys / 2);
        cluster.Nodes.ShouldAllBe(n => n.IsRunning);
        var installed = away.Log.Split("installed a snapshot").Length - 1;
        await TestContext.Out.WriteLineAsync(
            $"{written} writes, {contents.Records} records equal on three nodes, {installed} of {Partitions} partitions by snapshot");

        // Writes 4 KiB values, fast and strong, and every tenth write is a delete. At least 20 MiB pass through a WAL of 2 MiB.
        async Task WriteAsync(int writer)
        {
            var random = new Random(writer);
            var value = new byte[4096];
            while (!stop.IsCancellationRequested)
            {
                random.NextBytes(value);
                var key = Encoding.UTF8.GetBytes($"key{random.Next(Keys)}");
                var options = random.Next(2) == 0 ? WriteOptions.Strong : WriteOptions.Fast;
                try
                {
                    if (random.Next(10) == 0) await client.DeleteAsync(key, options, CancellationToken.None);
                    else await client.PutAsync(key, value, options, CancellationToken.None);
                    Interlocked.Increment(ref written);
                }
                catch (KvException)
                {
                    // While primaries change, a write may be refused or have an unknown outcome. The replicas must agree either way.
                }
            }
        }
    }
}
