using System.Globalization;
using KvStore.Bench.Load;
using KvStore.Bench.Probes;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Engine;

/// <summary>
/// Uniformly random gets from ten times as much data as memory, on both engines. This process fills a store, and a child process in a memory cgroup reads
/// it, so that no memory of the fill escapes the limit.
/// </summary>
internal sealed class MemoryLimitRun(MemoryLimit limit, int valueBytes, long gets)
{
    private const long MemTableBytes = 64L << 20;

    private static readonly int[] Threads = [1, 16];

    private static readonly (string Name, string Unit)[] Figures =
        [("disk reads of a get", "reads"), ("their size, per get", "KiB"), ("gets", "ops/s"), ("their median", "us"), ("their p99", "us")];

    private readonly int _records = limit.RecordsOf(valueBytes);

    /// <param name="child">The arguments that make this program call <see cref="Read"/>, without its last two.</param>
    public async Task<IReadOnlyList<ReportRow>> RunAsync(string dataParent, string[] child, CancellationToken cancellation)
    {
        _ = new BlockDevice(dataParent); // It fails now, and not after the fill.
        double[] ours = await MeasureAsync("kvd", dataParent, child, cancellation);
        double[] rocks = await MeasureAsync("rocksdb", dataParent, child, cancellation);
        return
        [
            .. Threads.SelectMany(threads => Figures.Select(figure => (Name: $"engine, {limit}, threads {threads}: {figure.Name}", figure.Unit)))
                .Select((figure, i) => new ReportRow(figure.Name, ours[i], rocks[i], null, figure.Unit, null)),
        ];
    }

    /// <summary>Runs in the child, and prints the figures, one on a line.</summary>
    public void Read(string name, string directory, TextWriter output)
    {
        var disk = new BlockDevice(directory);
        using var store = Open(name, directory);
        Get(store, Threads[^1]); // This fills the caches.
        foreach (var threads in Threads)
        {
            var before = disk.Count();
            var (rate, latencies, _) = Get(store, threads);
            var after = disk.Count();
            double[] figures =
            [
                (after.Reads - before.Reads) / (double)latencies.Count, (after.Bytes - before.Bytes) / 1024.0 / latencies.Count, rate,
                latencies.QuantileNs(0.5) / 1000.0, latencies.QuantileNs(0.99) / 1000.0,
            ];
            foreach (var figure in figures) output.WriteLine(figure.ToString(CultureInfo.InvariantCulture));
        }
    }

    private async Task<double[]> MeasureAsync(string name, string dataParent, string[] child, CancellationToken cancellation)
    {
        using var cgroup = new MemoryCgroup(name, limit.Bytes);
        using var directory = new DataDirectory(dataParent, name);
        Console.Error.WriteLine($"{name}: {_records} records");
        Fill(name, directory.Path, cancellation);
        BlockDevice.Uncache(directory.Path);
        string[] program = Path.GetFileName(Environment.ProcessPath) == "dotnet"
            ? [Environment.ProcessPath!, Environment.GetCommandLineArgs()[0]]
            : [Environment.ProcessPath!];
        string[] command = [.. cgroup.CommandPrefix, .. program, .. child, name, directory.Path];

        // The cgroup can only be removed after the child has ended.
        var run = await CommandRun.RunAsync(command[0], command[1..], CancellationToken.None);
        if (run.ExitCode != 0) throw new LoadFailedException($"the gets from {name} ended with {run.ExitCode} (137 means out of memory): {run.Errors}");
        return [.. run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => double.Parse(line, CultureInfo.InvariantCulture))];
    }

    private void Fill(string name, string directory, CancellationToken cancellation)
    {
        var keys = new BenchKeys(valueBytes);
        using var store = Open(name, directory);
        for (long key = 0; key < _records; key++)
        {
            cancellation.ThrowIfCancellationRequested();
            store.Put(0, key, keys.Value(key), sync: false);
        }

        store.Settle();
    }

    /// <summary>Each call reads other keys, which an earlier one has not cached.</summary>
    private EngineResult Get(IStore store, int threads)
    {
        long shift = Random.Shared.Next(_records);
        return EngineLoad.Run(threads, gets, (thread, random, _) =>
        {
            if (store.Get(thread, (shift + random.Next(_records)) % _records) != valueBytes) throw new InvalidOperationException("a get missed its record");
        });
    }

    private IStore Open(string name, string directory) => IStore.Open(name, directory, MemTableBytes, limit.CacheBytes);
}
