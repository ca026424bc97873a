using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>
/// Nodes are restarted one after the other, as the manual describes it, while clients write and read. No client may see an error, and no acknowledged
/// write may be lost. KVD_RESTARTS sets the number of restarts; 30 take half a minute.
/// </summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class PlannedRestartTests
{
    private const int Writers = 16;
    private const int FewRestarts = 6;

    private readonly ConcurrentQueue<string> _errors = new();
    private readonly long[] _acknowledged = new long[Writers];
    private volatile bool _isEnough;

    [Test]
    public async Task Clients_have_no_errors_and_lose_nothing()
    {
        var restarts = int.TryParse(Environment.GetEnvironmentVariable("KVD_RESTARTS"), CultureInfo.InvariantCulture, out var given) ? given : FewRestarts;
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)] });
        var writers = Enumerable.Range(0, Writers).Select(i => Task.Run(() => WriteAsync(client, i))).ToList();
        for (var i = 0; i < restarts; i++)
        {
            var goal = _acknowledged.Sum() + 500;
            Eventually.Holds(() => _acknowledged.Sum() >= goal);
            var node = cluster.Nodes[i % cluster.Nodes.Count];
            Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "node", "safe-to-stop", node.Name), safety => safety.ExitCode == 0);
            node.Stop().ShouldBe(0);
            node.Start();
        }

        _isEnough = true;
        await Task.WhenAll(writers);
        var lost = new List<string>();
        for (var i = 0; i < Writers; i++)
        {
            var found = await client.GetAsync(KeyOf(i), ReadOptions.Quorum);
            var value = found.Found ? long.Parse(Encoding.UTF8.GetString(found.Value.Span), CultureInfo.InvariantCulture) : 0;
            if (value < _acknowledged[i]) lost.Add($"{(IsFast(i) ? "fast" : "strong")}: {_acknowledged[i]} was acknowledged, {value} is there");
        }

        await TestContext.Out.WriteLineAsync($"{restarts} restarts, {_acknowledged.Sum()} writes");
        _errors.ShouldBeEmpty();
        lost.ShouldBeEmpty();
    }

    private static bool IsFast(int writer) => writer % 2 == 0;

    private static byte[] KeyOf(int writer) => Encoding.UTF8.GetBytes($"writer{writer}");

    /// <summary>Increments a counter in a key of its own, and sometimes reads it.</summary>
    private async Task WriteAsync(KvClient client, int writer)
    {
        var options = new WriteOptions(IsFast(writer) ? WriteMode.Fast : WriteMode.Strong);
        for (var number = 1L; !_isEnough; number++)
        {
            try
            {
                await client.PutAsync(KeyOf(writer), Encoding.UTF8.GetBytes(number.ToString(CultureInfo.InvariantCulture)), options);
                Volatile.Write(ref _acknowledged[writer], number);
                if (number % 4 == 0) await client.GetAsync(KeyOf(writer), ReadOptions.Quorum);
            }
            catch (KvException e)
            {
                _errors.Enqueue($"{(IsFast(writer) ? "fast" : "strong")}: {e.Code}, {e.Outcome}: {e.Message}");
            }
        }
    }
}
