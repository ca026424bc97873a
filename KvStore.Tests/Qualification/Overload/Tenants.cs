using System.Net;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>A heavy token and a light token of a secured cluster. Both hold locks.</summary>
internal sealed class Tenants(Checks checks, KvdCluster cluster, Credentials heavy, KvClient light) : IAsyncDisposable
{
    public const int ManyFlows = 50;

    private const int LightPerSecond = 20;
    private const int Locks = 8;

    /// <summary>The budgets in requirements.md: the block cache and its index, two memtables, and requests.</summary>
    private const int MaxMemoryMiB = 128 + 8 + (2 * 64) + 256;

    public KvClient Light => light;

    /// <summary>The heavy token on one host, which calls each node.</summary>
    public IEnumerable<Target> OneHost => cluster.Nodes.Select(node => new Target(node, heavy));

    /// <summary>The heavy token on many hosts, each of which calls one node.</summary>
    public IEnumerable<Target> ManyHosts => Enumerable.Range(0, ManyFlows).Select(n =>
        new Target(cluster.Nodes[n % cluster.Nodes.Count], heavy) { Host = IPAddress.Parse($"127.0.0.{n + 2}") });

    public static async Task<Tenants> CreateAsync(Checks checks, KvdCluster cluster, CancellationToken stop) => new(
        checks, cluster,
        ConnectionString.Parse(cluster.OutputOf("token", "create", Target.TokenName, "--all-keys")).Credentials,
        await KvClient.ConnectAsync(cluster.OutputOf("token", "create", "light", "--all-keys"), stop));

    /// <summary>Runs the heavy load beside the light client, and checks that client and the nodes' memory.</summary>
    /// <param name="prefix">That of the light client's keys.</param>
    public async Task<PutLoad> RunAsync(
        string scene, string prefix, int seconds, WriterGroup writers, Func<Task<PutLoad>> heavyLoad,
        CancellationToken stop)
    {
        using var heavyLocks = await ListenerLocks.HoldAsync(writers);
        var locks = await Task.WhenAll(
            Enumerable.Range(0, Locks).Select(n => light.LockAsync($"{prefix}lock/{n}", null, stop)));
        var lightLoad = PutLoad.OpenLoopAsync(LightPerSecond, seconds, PutAsync, stop);
        var (heavyPuts, puts) = (await heavyLoad(), await lightLoad);
        checks.Log($"{scene}: {heavyPuts.Tally}");
        checks.Check(
            $"{scene}: 99 % of the light client's puts succeed ({puts.Failures} of {puts.Answers.Length} failed, "
            + $"the slowest took {puts.MaxLatency:F1} s)",
            puts.Failures <= 0.01 * puts.Answers.Length, puts.Tally);
        checks.Await(
            $"{scene}: the cluster becomes healthy by itself",
            () => cluster.Operate("cluster", "status"), status => status.ExitCode == 0);
        var losses = await heavyLocks.EndAsync();
        if (locks.Any(held => held.Lost.IsCancellationRequested)) losses.Add("a lock of the light client");
        checks.Check($"{scene}: no lock is lost", losses.Count == 0, string.Join("; ", losses));
        foreach (var held in locks) await held.ReleaseAsync(stop);
        var peakMiB = cluster.Nodes.Max(node => ProcessUsage.Of(node.Id).PeakMiB);
        checks.Check($"{scene}: no node exceeds {MaxMemoryMiB} MiB ({peakMiB:F0})", peakMiB <= MaxMemoryMiB);
        return heavyPuts;

        async Task<string> PutAsync(int number)
        {
            await light.PutAsync($"{prefix}light/{number}", "x", cancellation: stop);
            return IHeavyWriter.Acknowledged;
        }
    }

    public ValueTask DisposeAsync() => light.DisposeAsync();
}
