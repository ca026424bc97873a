using System.Net;
using System.Net.Sockets;
using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Probes;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Bench.Hardware;

/// <summary>Measures the emulated devices themselves. The `limit` of each row is the figure of the profile.</summary>
internal static class Calibration
{
    private const int FileBytes = 64 << 20;
    private const int BlockBytes = 4096;

    /// <summary>The kernel's own work may add so much to a delay.</summary>
    private const double ToleranceMs = 0.7;

    public static async Task RunAsync(HardwareRun run)
    {
        using EmulatedHosts hosts = run.CreateHosts();
        await hosts.StartAsync(disks: 1);
        foreach (Profile profile in Profile.Measured)
        {
            run.Cancellation.ThrowIfCancellationRequested();
            hosts.Use(profile);
            double syncMs = DiskProbe.MedianSyncUs(hosts.DirectoryOf(0), TimeSpan.FromSeconds(0.3)) / 1e3;
            ReportDelay($"{profile.Name}: sync", syncMs, profile.Disk.WriteMs + profile.Disk.FlushMs);
            double roundTripMs = Statistics.Median(Enumerable.Range(0, 15).Select(static _ => RoundTripMs()));
            ReportDelay($"{profile.Name}: round trip", roundTripMs, profile.RoundTripMs);
        }

        hosts.Use(Profile.Instant);
        string path = Path.Combine(hosts.DirectoryOf(0), "caps");
        await CommandRun.RequireAsync(["dd", "if=/dev/zero", $"of={path}", "bs=1M", $"count={FileBytes >> 20}", "oflag=direct"]);
        hosts.Use(Profile.Cloud);
        using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, options: FileOptions.RandomAccess);
        Report("cloud: operations", await ReadsPerSecondAsync(file), Profile.Cloud.Disk.Iops, "1/s", Goal.AtLeast(0.9));
        Report("cloud: bandwidth", WriteMBps(file), Profile.Cloud.Disk.MBps, "MB/s", Goal.AtLeast(0.9));

        void ReportDelay(string what, double ms, double wantedMs) =>
            Report(what, ms, wantedMs, "ms", Goal.AtMost(1 + (ToleranceMs / wantedMs)));

        void Report(string what, double figure, double wanted, string unit, Goal goal)
        {
            var row = new ReportRow($"calibration: {what}", figure, null, wanted, unit, goal);
            run.Report(row);
            if (row.Ok == false)
                Console.Error.WriteLine($"warning: that should be {wanted} {unit}. The machine is too slow or too busy");
        }
    }

    /// <summary>No server runs yet, so the host refuses a connection after one round trip.</summary>
    private static double RoundTripMs()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        using var connect = new SocketAsyncEventArgs();
        connect.RemoteEndPoint = new IPEndPoint(IPAddress.Parse(EmulatedNetwork.AddressOf(1)), 1);
        double startMs = Monotonic.NowMs;
        if (socket.ConnectAsync(connect) && !socket.Poll(TimeSpan.FromSeconds(5), SelectMode.SelectWrite))
            throw new ServerStartException("the emulated network delivers no packet");
        return Monotonic.NowMs - startMs;
    }

    private static async Task<double> ReadsPerSecondAsync(SafeFileHandle file)
    {
        const int readers = 16;
        const int reads = 2048;
        double startMs = Monotonic.NowMs;
        double[] endsMs = await Task.WhenAll(Enumerable.Range(0, readers).Select(reader => OwnThread.RunAsync(() =>
        {
            var block = new byte[BlockBytes];
            for (long read = reader; read < reads; read += readers)
                RandomAccess.Read(file, block, read * (FileBytes / reads));
            return Monotonic.NowMs;
        })));
        return reads * 1e3 / (endsMs.Max() - startMs + DiskModel.BurstMs);
    }

    private static double WriteMBps(SafeFileHandle file)
    {
        RandomAccess.Write(file, new byte[FileBytes], 0);
        double startMs = Monotonic.NowMs;
        RandomAccess.FlushToDisk(file);
        return FileBytes / 1e3 / (Monotonic.NowMs - startMs + DiskModel.BurstMs);
    }
}
