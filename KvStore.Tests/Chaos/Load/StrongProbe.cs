using System.Globalization;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Load;

/// <summary>
/// Sends strong writes to every partition at a steady rate, without waiting for earlier ones, so that a gap between successes measures the store's outage and
/// not a client's timeout.
/// </summary>
/// <param name="partitions">The cluster's number of partitions. If there are many, only some are written to.</param>
internal sealed class StrongProbe(KvClient client, int partitions, Availability availability, ChaosJournal journal)
{
    /// <summary>Keys that begin with this are no part of the history.</summary>
    public const string Prefix = "probe";

    /// <summary>How many partitions it writes to. The availability counts these.</summary>
    public const int Probes = 16;

    private const int PeriodMs = 100;
    private const int MaxUnderWay = 24;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(Enumerable.Range(0, Probes).Select(p => ProbeAsync(p, stop)));

    private async Task ProbeAsync(int probe, CancellationToken stop)
    {
        var key = Encoding.UTF8.GetBytes(KeyOf(PartitionOf(probe, partitions), partitions));
        var underWay = new List<Task>();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(PeriodMs));
        try
        {
            while (await pace.WaitForNextTickAsync(stop))
            {
                underWay.RemoveAll(probe => probe.IsCompletedSuccessfully);
                if (underWay.Count < MaxUnderWay) underWay.Add(PutAsync(probe, key));
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            await Task.WhenAll(underWay);
        }
    }

    private async Task PutAsync(int probe, byte[] key)
    {
        var begunNs = journal.NowNs;
        try
        {
            await client.PutAsync(key, key, WriteOptions.Strong with { Timeout = Timeout });
            availability.Succeeded(probe, begunNs, journal.NowNs);
        }
        catch (KvException)
        {
            // The gap that this leaves is what is measured.
        }
    }

    public static int PartitionOf(int probe, int partitions) => probe * (partitions / Probes);

    /// <summary>A key of a partition, which is no part of the history.</summary>
    public static string KeyOf(int partition, int partitions)
    {
        for (var i = 0; ; i++)
        {
            var key = string.Create(CultureInfo.InvariantCulture, $"{Prefix}{i}");
            if (KeyPartition.Of(Encoding.UTF8.GetBytes(key), partitions) == partition) return key;
        }
    }
}
