using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>What all parts of a run share. Only one cluster runs at a time, so no other disturbs it.</summary>
internal sealed class HardwareRun(EmulatedNetwork network, StoreCatalog catalog, string dataParent, RoundsReport report)
{
    public required bool IsQuick { get; init; }

    public required CancellationToken Cancellation { get; init; }

    public EmulatedHosts CreateHosts() => new(network, dataParent);

    public void Report(ReportRow row)
    {
        Console.WriteLine($"  {row.Name} = {TextTable.Number(row.Ours ?? row.Peer)} {row.Unit}");
        report.Add(row);
        report.Save();
    }

    /// <summary>Measures a new, idle cluster that has the small records and the profile `cloud`, and removes it.</summary>
    /// <param name="settings">Environment variables for kvd.</param>
    public async Task WithClusterAsync(string store, Func<Testbed, Task> measure, params string[] settings)
    {
        using EmulatedHosts hosts = CreateHosts();
        await hosts.StartAsync(ServerCluster.Servers);
        await using ServerCluster cluster = store == "kvd" ? catalog.CreateWithListener(0) : catalog.Create(store);
        cluster.Hosts = hosts;
        if (cluster is KvdCluster kvd)
            kvd.CommandPrefix = _ => ["env", "KVD_NETWORK__INSECURE=true", .. settings];
        await cluster.StartAsync(Cancellation);
        await using var clients = new ClientPool(cluster);
        await clients.ConnectAsync(Cancellation);
        await clients.FillAsync(Records.Small, Cancellation);

        // The first request of each kind compiles its code.
        foreach (LoadOperation operation in Enum.GetValues<LoadOperation>().Where(clients.Supports))
            await clients.Loop(operation, 1000).RunAsync(Task.Delay(30, Cancellation));
        var bed = new Testbed(this, hosts, cluster, clients);
        await bed.SettleAsync(0.3);
        hosts.Use(Profile.Cloud);
        try
        {
            await measure(bed);
        }
        finally
        {
            // A killed server ends only when its disk has answered.
            hosts.Use(Profile.Instant);
        }
    }
}
