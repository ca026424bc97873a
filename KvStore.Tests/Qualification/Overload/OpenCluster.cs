using KvStore.Bench.Emulation;
using KvStore.Bench.Processes;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>A cluster without tokens, and otherwise with the product's defaults. Its hosts may be emulated.</summary>
internal sealed class OpenCluster(KvdCluster cluster, EmulatedHosts? hosts) : IDisposable
{
    public IEnumerable<Target> Targets => cluster.Nodes.Select(node => new Target(node));

    private double CpuSeconds => cluster.Nodes.Sum(node => ProcessClock.CpuSeconds(node.Id));

    /// <param name="network">Null for loopback and this machine's disk.</param>
    public static async Task<OpenCluster> StartAsync(string program, EmulatedNetwork? network)
    {
        var hosts = network is null ? null : new EmulatedHosts(network, Path.GetTempPath());
        var options = ClusterOptions.Production with
        {
            IsStatic = false,
            Program = program,
            Hosts = hosts,
            Variables = new Dictionary<string, string> { ["KVD_NETWORK__INSECURE"] = "true" },
        };
        try
        {
            if (hosts is not null) await hosts.StartAsync(options.Nodes);
            return new OpenCluster(new KvdCluster(options), hosts);
        }
        catch
        {
            hosts?.Dispose();
            throw;
        }
    }

    public void Use(Profile profile) => hosts?.Use(profile);

    public ProcessResult Status() => cluster.Operate("cluster", "status");

    /// <summary>Waits for health and balance, and for up to ten seconds until the flushes have ended.</summary>
    public async Task RestAsync(CancellationToken stop)
    {
        const double intervalSeconds = 0.25, idleShare = 0.1;
        cluster.Done("cluster", "status", "--wait", "90s");
        await cluster.WaitForBalanceAsync();
        using var samples = new PeriodicTimer(TimeSpan.FromSeconds(intervalSeconds));
        for (var waited = 0.0; waited < 10; waited += intervalSeconds)
        {
            var before = CpuSeconds;
            await samples.WaitForNextTickAsync(stop);
            if (CpuSeconds - before < idleShare * intervalSeconds) return;
        }
    }

    public void Dispose()
    {
        cluster.Dispose();
        hosts?.Dispose();
    }
}
