using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Sockets;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Manual;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>
/// Workers in three languages share the work queue of docs/how-to/patterns.md. While a worker holds a job, it binds an abstract
/// socket with the job's name. So the kernel detects a second holder, and forgets one that is killed.
/// </summary>
[Slow]
[Parallelizable]
internal sealed class WorkQueueTests
{
    private const int Jobs = 1_000;

    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(2);
    private static readonly string[] s_languages = ["python3", "node"];

    private readonly string _run = $"kvd-test-{Guid.NewGuid():N}";
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly List<BackgroundProcess> _workers = [];

    private List<string> Lines => [.. _lines, .. _workers.SelectMany(LinesOf)];

    [TearDown]
    public void Stop() => _workers.ForEach(worker => worker.Dispose());

    [Test]
    public async Task Each_job_is_done_by_one_worker_at_a_time_through_kills_of_nodes_and_workers()
    {
        if (!s_languages.All(SystemTool.Exists)) Assert.Ignore("python3 or node is not installed");
        using var cluster = new KvdCluster(ClusterOptions.Api);
        var options = KvClientOptions.Parse(cluster.Endpoints) with { Timeout = s_patience };
        await using var kv = await KvClient.ConnectAsync(options);
        await Task.WhenAll(Enumerable.Range(0, Jobs).Select(job => new Patterns(kv).EnqueueAsync($"{job}")));

        for (var round = 0; round < 4; round++)
        {
            var (first, own) = (_workers.Count, _lines.Count);
            _workers.AddRange(s_languages.Select(language => Start(language, cluster)));
            await using var client = await KvClient.ConnectAsync(options);
            using var stop = new CancellationTokenSource();
            var worker = WorkAsync(client, stop.Token);
            if (round < 3)
            {
                await Eventually.HoldsAsync(() => _lines.Count > own && _workers[first..].All(other => LinesOf(other).Length > 0));
                var primary = cluster[KvdCluster.Retry(() => cluster.Endpoints, "put", "{mail}", "", "--json").Json.GetProperty("primary").GetString()!];
                primary.Kill();
                var before = Lines.Count;
                await Eventually.HoldsAsync(() => Lines.Count > before + 100);
                primary.Start();
            }
            else
            {
                // The claims of the killed workers last for 15 s, and a new primary may add as much.
                await Eventually.HoldsAsync(async () => !await kv.ScanRecordsAsync("{shop}/mail/").AnyAsync());
            }

            // Without its connections, the C# worker cannot revoke its lease either.
            foreach (var other in _workers[first..]) other.Signal(BackgroundProcess.SigKill);
            client.Dispose();
            await stop.CancelAsync();
            await worker;
        }

        Lines.Where(line => !line.StartsWith("done ", StringComparison.Ordinal)).ShouldBeEmpty();
        Lines.Select(line => int.Parse(line[5..], CultureInfo.InvariantCulture)).Distinct().Order().ShouldBe(Enumerable.Range(0, Jobs));
        _workers.Select(worker => worker.Error).ShouldAllBe(error => error.Length == 0);
        (await kv.ScanRecordsAsync("{shop}/mail-failed/").AnyAsync()).ShouldBeFalse();
        TestContext.Out.WriteLine($"{Lines.Count} runs of {Jobs} jobs, {_lines.Count} of them in C#");
    }

    private static string[] LinesOf(BackgroundProcess worker) => worker.Out.Split('\n')[..^1];

    private BackgroundProcess Start(string language, KvdCluster cluster) => new(
    [
        $"PYTHONPATH={SourceFiles.Root}/packaging/clients", "PYTHONDONTWRITEBYTECODE=1", language,
        $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients/worker.{(language == "node" ? "mjs" : "py")}", _run,
        .. cluster.ApiPorts.Select(port => $"http://127.0.0.1:{port}"),
    ]);

    private async Task WorkAsync(KvClient client, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await new Patterns(client).WorkAsync(HandleAsync, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Yield();
        }
    }

    private async Task HandleAsync(string job)
    {
        using (var held = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            try
            {
                held.Bind(new UnixDomainSocketEndPoint($"\0{_run}-{job}-".PadRight(108, 'x')));
            }
            catch (SocketException)
            {
                _lines.Enqueue($"overlap {job}");
            }

            using var work = new PeriodicTimer(TimeSpan.FromMilliseconds(30));
            await work.WaitForNextTickAsync();
        }

        _lines.Enqueue($"done {job}");
    }
}
