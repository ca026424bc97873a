using System.Diagnostics;
using System.Globalization;
using KvStore.Daemon.Config;
using Prometheus;

namespace KvStore.Daemon.Diagnostics;

/// <summary>The standard process metrics of Prometheus client libraries, under the names that dashboards and alerts expect. One caller at a time.</summary>
internal sealed class ProcessMetrics
{
    private readonly Counter _cpu;
    private readonly Gauge _residentBytes;
    private readonly Gauge _virtualBytes;
    private readonly Gauge _descriptors;

    public ProcessMetrics(IMetricFactory factory)
    {
        _cpu = factory.CreateCounter("process_cpu_seconds_total", "User and system CPU time.");
        _residentBytes = factory.CreateGauge("process_resident_memory_bytes", "Resident memory size.");
        _virtualBytes = factory.CreateGauge("process_virtual_memory_bytes", "Virtual memory size.");
        _descriptors = factory.CreateGauge("process_open_fds", "Open file descriptors.");
        factory.CreateGauge("process_max_fds", "Maximum number of open file descriptors.").Set(MaxDescriptors());
        using var self = Process.GetCurrentProcess();
        factory.CreateGauge("process_start_time_seconds", "Start time of the process since the Unix epoch.")
            .Set((self.StartTime.ToUniversalTime() - DateTime.UnixEpoch).TotalSeconds);
    }

    public void Update()
    {
        _cpu.IncTo(Environment.CpuUsage.TotalTime.TotalSeconds);

        // The first two fields are the virtual and the resident size, in pages.
        var pages = InputFile.ReadLines("/proc/self/statm")[0].Split(' ');
        _virtualBytes.Set(Bytes(pages[0]));
        _residentBytes.Set(Bytes(pages[1]));
        _descriptors.Set(Directory.EnumerateFileSystemEntries("/proc/self/fd").Count());
    }

    private static double Bytes(string pages) => double.Parse(pages, CultureInfo.InvariantCulture) * Environment.SystemPageSize;

    private static double MaxDescriptors()
    {
        var limit = InputFile.ReadLines("/proc/self/limits").First(l => l.StartsWith("Max open files", StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[3];
        return double.TryParse(limit, CultureInfo.InvariantCulture, out var count) ? count : double.PositiveInfinity;
    }
}
