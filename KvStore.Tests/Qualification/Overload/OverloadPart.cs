using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>The guarantees under overload and with a disk that hangs. `bench hardware` measures the timings.</summary>
internal sealed class OverloadPart : IPart
{
    /// <summary>The budgets in requirements.md: the block cache and its index, two memtables, and requests.</summary>
    private const int MaxMemoryMiB = 128 + 8 + (2 * 64) + 256;

    public TimeSpan TimeLimit => TimeSpan.FromMinutes(20);

    public async Task RunAsync(Checks checks, string directory, CancellationToken stop) =>
        checks.Summary = $"{await OverloadAsync(checks, stop)}; {await HungDisks.RunAsync(checks, directory, stop)}";

    private static async Task<string> OverloadAsync(Checks checks, CancellationToken stop)
    {
        using var cluster = new KvdCluster(ClusterOptions.Production);
        using var disks = new NarrowDisks(cluster);
        await disks.MountAsync();
        var token = ConnectionString.Parse(cluster.Start().OutputOf("token", "create", "heavy")).Credentials;
        var secret = Convert.ToHexStringLower(token.Secret.Span);
        await using var light = await KvClient.ConnectAsync(cluster.OutputOf("token", "create", "light"), stop);
        var answers = new List<string>();
        foreach (var mode in (WriteMode[])[WriteMode.Strong, WriteMode.Fast])
        {
            await RunSceneAsync("native", mode, node => NativeWriter.ConnectAsync(node, token, mode));
            await RunSceneAsync(
                "HTTP", mode, node => Task.FromResult<IHeavyWriter>(new HttpWriter(node, secret, mode)));
        }

        await RunSceneAsync(
            "etcd", WriteMode.Strong,
            node => EtcdWriter.ConnectAsync($"http://127.0.0.1:{node.EtcdPort}", "heavy", secret), EtcdWriter.Keyspace);
        var refused = answers.Count(answer => answer == IHeavyWriter.Refused);
        return $"{refused:N0} of {answers.Count:N0} puts refused; at most {PeakMiB():F0} MiB";

        double PeakMiB() => cluster.Nodes.Max(node => ProcessUsage.Of(node.Id).PeakMiB);

        async Task RunSceneAsync(
            string listener, WriteMode mode, Func<KvdProcess, Task<IHeavyWriter>> connect, string keyspace = "")
        {
            var name = $"{listener}-{mode}".ToLowerInvariant();
            var writers = await Task.WhenAll(cluster.Nodes.Select(connect));
            var scene = new OverloadScene(checks, cluster, light, name, $"{keyspace}{name}/");
            answers.AddRange(await scene.RunAsync(disks, writers, stop));
            foreach (var writer in writers) writer.Dispose();
            checks.Check($"{name}: no node exceeds {MaxMemoryMiB} MiB ({PeakMiB():F0})", PeakMiB() <= MaxMemoryMiB);
        }
    }
}
