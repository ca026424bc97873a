using System.Diagnostics;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Probes;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Moves;

/// <summary>A node joins a cluster that holds much data and has nothing else to do: how fast it gets its share, and how much memory that takes.</summary>
internal sealed class JoinScenario(KvdCluster cluster, string dataParent, TextWriter progress)
{
    private const double MaxGrowth = 1.25;

    private sealed record Sample(double Seconds, long Bytes, long TargetMemory, long SourceMemory, double CpuSeconds);

    public async Task<IReadOnlyList<ReportRow>> RunAsync(CancellationToken cancellation)
    {
        double disk = await Task.Run(() => DiskProbe.WriteRate(dataParent), cancellation);
        double loopback = await Task.Run(LoopbackProbe.Rate, cancellation);
        progress.WriteLine(FormattableString.Invariant($"disk {disk:0} MB/s, loopback {loopback:0} MB/s"));

        ServerProcess[] sources = [.. cluster.Processes];
        ServerProcess? target = null;
        var samples = new List<Sample>();
        long started = 0;
        await DataMove.RunAsync(
            cluster,
            async () =>
            {
                target = await cluster.JoinAsync(cancellation);
                started = Stopwatch.GetTimestamp();
            },
            () => samples.Add(new Sample(
                Stopwatch.GetElapsedTime(started).TotalSeconds, cluster.NewcomerBytes(), target!.ResidentBytes,
                sources.Max(static source => source.ResidentBytes), cluster.CpuSeconds)),
            cancellation);

        long bytes = samples.Max(static sample => sample.Bytes);
        int end = samples.FindIndex(sample => sample.Bytes == bytes);
        List<Sample> copying = samples[..(end + 1)];
        double rate = bytes / copying[^1].Seconds / 1e6;
        progress.WriteLine(FormattableString.Invariant(
            $"{bytes / 1e6:0} MB in {copying[^1].Seconds:0.0} s; the operation ended after {samples[^1].Seconds:0.0} s"));
        return
        [
            new("join: rate, beside the slower of disk and loopback", rate, null, Math.Min(disk, loopback), "MB/s", Goal.AtLeast(0.6))
            {
                Details = new Dictionary<string, object> { ["disk"] = disk, ["loopback"] = loopback, ["bytes"] = bytes },
            },
            new("join: CPU of all nodes", (copying[^1].CpuSeconds - copying[0].CpuSeconds) / (bytes / 1e9), null, null, "s/GB", null),
            Growth("new node", copying, static sample => sample.TargetMemory),
            Growth("largest source", copying, static sample => sample.SourceMemory),
        ];
    }

    /// <summary>Memory is flat if the second half of the data needs no more than the first.</summary>
    private static ReportRow Growth(string who, List<Sample> copying, Func<Sample, long> memory)
    {
        long half = copying[^1].Bytes / 2;
        double first = copying.Where(sample => sample.Bytes <= half).Max(memory) / 1e6;
        double second = copying.Where(sample => sample.Bytes > half).Max(memory) / 1e6;
        return new ReportRow($"join: most RSS of the {who}, second half and first", second, null, first, "MB", Goal.AtMost(MaxGrowth));
    }
}
