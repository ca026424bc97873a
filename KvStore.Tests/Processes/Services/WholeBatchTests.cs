using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>Commands read keys while batches keep changing them together.</summary>
internal sealed class WholeBatchTests
{
    [Test]
    public async Task Exec_starts_with_whole_batches_although_its_token_may_read_only_its_prefixes()
    {
        var (cluster, tag) = (SharedCluster.Secured, $"{{{Guid.NewGuid():N}}}");
        var token = cluster.OutputOf(
            "token", "create", "exec-of-two", "--role", "read", "--prefix", $"{tag}/base/", "--prefix", $"{tag}/prod/");
        var file = cluster.PathOf("exec-of-two");
        await File.WriteAllTextAsync(file, Regex.Match(token, @"kvd://\S+").Value);
        await using var batches = await Batches.StartAsync(cluster, number =>
            [WriteOperation.Put($"{tag}/base/A", $"{number}"), WriteOperation.Put($"{tag}/prod/B", $"{number}")]);
        string[] exec = ["kvctl", "exec", "--token-file", file, "--env", $"{tag}/base/", "--env", $"{tag}/prod/"];
        var starts = new List<string>();
        for (var run = 0; run < 5; run++)
        {
            using var plain = new BackgroundProcess([.. exec, "--", "sh", "-c", "echo $A $B"]);
            starts.Add(plain.End().Out.TrimEnd());
        }

        using var restarted = new BackgroundProcess(
            [.. exec, "--restart-on-change", "--settle", "0", "--", "sh", "-c", "echo $A $B; exec sleep 600"]);
        Eventually.Holds(() => restarted.Out.Count('\n') > 20);
        var last = await batches.StopAsync();
        restarted.Prints($"{last} {last}\n");
        starts.Concat(restarted.Out.Split('\n')[..^1]).ShouldAllBe(line => Regex.IsMatch(line, @"^(\d+) \1$"));
    }

    [Test]
    public async Task No_export_of_a_bank_is_torn_while_nodes_die()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        await using (var client = await KvClient.ConnectAsync(cluster.Nodes[0].LocalSocket))
        {
            for (var i = 0; i < 50; i++) await client.PutAsync($"{{bank}}/{i % 10}/{i}", new string('x', 100_000));
        }

        // The balances always add up to 0.
        await using var batches = await Batches.StartAsync(cluster, number =>
            [.. Enumerable.Range(0, 10)
                .Select(i => WriteOperation.Put($"{{bank}}/{i}", $"#{(i < 5 ? 1 : -1) * number}"))]);
        foreach (var node in cluster.Nodes.Take(2))
        {
            using var export = BackgroundProcess.Kvctl(cluster.Endpoints, "export", "{bank}/");
            node.Kill();
            foreach (var run in (ProcessResult[])[export.End(), Kvctl.Run(cluster.Endpoints, "export")])
            {
                (run.ExitCode, run.Out.Count('\n')).ShouldBe((0, 60), run.Error);
                var balances = Regex.Matches(run.Out, @"#(-?\d+)")
                    .Select(each => long.Parse(each.Groups[1].Value, null));
                (balances.Count(), balances.Sum()).ShouldBe((10, 0));
            }

            node.Start();
            cluster.WaitUntilWritable();
        }
    }

    /// <summary>Writes up to 50 numbered batches a second in the background.</summary>
    private sealed class Batches(KvClient client, Func<int, WriteOperation[]> batchOf) : IAsyncDisposable
    {
        private Task<int> _writing = null!;
        private volatile bool _isStopped;

        public static async Task<Batches> StartAsync(KvdCluster cluster, Func<int, WriteOperation[]> batchOf)
        {
            var client = await KvClient.ConnectAsync(string.Join(',', cluster.Nodes.Select(node => node.LocalSocket)));
            await client.BatchAsync(batchOf(0));
            var batches = new Batches(client, batchOf);
            batches._writing = batches.WriteAsync();
            return batches;
        }

        /// <summary>Returns the number of the last batch.</summary>
        public Task<int> StopAsync()
        {
            _isStopped = true;
            return _writing;
        }

        public async ValueTask DisposeAsync()
        {
            await using (client) await StopAsync();
        }

        private async Task<int> WriteAsync()
        {
            var number = 0;
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
            while (!_isStopped && await pace.WaitForNextTickAsync())
                await client.BatchAsync(batchOf(++number), new WriteOptions(Timeout: TimeSpan.FromMinutes(1)));
            return number;
        }
    }
}
