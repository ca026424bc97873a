using System.Diagnostics;
using KvStore.Bench.Reports;
using KvStore.Core.Io;

namespace KvStore.Bench.Probes;

/// <summary>
/// The cheapest durable append there is: 4 KiB over a part of the file that was written before,
/// so that fdatasync has no metadata to write.
/// </summary>
internal static class DiskProbe
{
    private const int BlockBytes = 4096;
    private const int FileBytes = 16 << 20;
    private const long LargeFileBytes = 1L << 30;

    /// <summary>Median time of one write and sync, in microseconds. Throws <see cref="DiskException"/>.</summary>
    public static double MedianSyncUs(string directory, TimeSpan duration) => InNewFile(directory, file =>
    {
        file.Write(0, new byte[FileBytes]);
        file.DataSync();
        return Measure(file, duration).QuantileNs(0.5) / 1000.0;
    });

    /// <summary>Median time of a write of 16 MiB and its sync, in milliseconds. Throws <see cref="DiskException"/>.</summary>
    public static double MedianLargeWriteMs(string directory) => InNewFile(directory, static file =>
    {
        var value = new byte[FileBytes];
        var times = new List<double>();
        for (int i = 0; i <= 5; i++)
        {
            new Random(i).NextBytes(value);
            long started = Stopwatch.GetTimestamp();
            file.Write(0, value);
            file.DataSync();
            times.Add(Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        }
        return Statistics.Median(times.Skip(1));
    });

    /// <summary>
    /// MB (10^6 bytes) a second of one large file of random bytes, written from front to back and then synced. Throws <see cref="DiskException"/>.
    /// </summary>
    public static double WriteRate(string directory) => InNewFile(directory, static file =>
    {
        var part = new byte[FileBytes];
        new Random(1).NextBytes(part);
        long started = Stopwatch.GetTimestamp();
        for (long offset = 0; offset < LargeFileBytes; offset += FileBytes)
            file.Write(offset, part);
        file.DataSync();
        return LargeFileBytes / Stopwatch.GetElapsedTime(started).TotalSeconds / 1e6;
    });

    private static double InNewFile(string directory, Func<IFile, double> measure)
    {
        var files = new OsFileSystem();
        string path = Path.Combine(directory, $"kvd-bench-probe-{Guid.NewGuid():N}");
        using IFile file = files.Open(path, FileOpenMode.CreateNew);
        try
        {
            return measure(file);
        }
        finally
        {
            files.Delete(path);
        }
    }

    private static LatencyHistogram Measure(IFile file, TimeSpan duration)
    {
        var latencies = new LatencyHistogram();
        var block = new byte[BlockBytes];
        block.AsSpan().Fill(0xa5);
        long begin = Stopwatch.GetTimestamp();
        for (long offset = 0; Stopwatch.GetElapsedTime(begin) < duration; offset = (offset + BlockBytes) % FileBytes)
        {
            long started = Stopwatch.GetTimestamp();
            file.Write(offset, block);
            file.DataSync();
            latencies.Record((long)Stopwatch.GetElapsedTime(started).TotalNanoseconds);
        }
        return latencies;
    }
}
