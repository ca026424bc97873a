using System.Globalization;
using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Hardware;

/// <summary>Counters that show whether the machine, and not an emulated device, has limited a measurement.</summary>
internal sealed class MachineUse(EmulatedHosts hosts, ServerCluster cluster)
{
    private const int Idle = 3;
    private const int WaitingForIo = 4;
    private const int Stolen = 7;

    private readonly double _seconds = Monotonic.NowMs / 1e3;
    private readonly double[] _ticks = ReadTicks();
    private readonly double _servers = cluster.CpuSeconds;
    private readonly double _generator = Environment.CpuUsage.TotalTime.TotalSeconds;
    private readonly double _pausedMs = GC.GetTotalPauseDuration().TotalMilliseconds;
    private readonly double _emulators = hosts.Emulators.Sum(static each => each.CpuSeconds);
    private readonly double _lateMs = hosts.Emulators.Sum(static each => each.State.LateMs);
    private readonly long _delivered = hosts.Emulators.Sum(static each => each.State.Delivered);

    /// <summary>The use since an earlier reading, as the details of a row.</summary>
    public Dictionary<string, object> Since(MachineUse before)
    {
        double seconds = _seconds - before._seconds;
        double[] ticks = [.. _ticks.Zip(before._ticks, static (now, earlier) => now - earlier)];
        return new()
        {
            ["busy"] = 1 - ((ticks[Idle] + ticks[WaitingForIo]) / ticks.Sum()),
            ["stolen"] = ticks[Stolen] / ticks.Sum(),
            ["late_ms"] = (_lateMs - before._lateMs) / (_delivered - before._delivered),
            ["server_cores"] = (_servers - before._servers) / seconds,
            ["generator_cores"] = (_generator - before._generator) / seconds,
            ["generator_paused_ms"] = _pausedMs - before._pausedMs,
            ["emulator_cores"] = (_emulators - before._emulators) / seconds,
        };
    }

    private static double[] ReadTicks() =>
    [
        .. File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Skip(1).Take(Stolen + 1).Select(static word => double.Parse(word, CultureInfo.InvariantCulture)),
    ];
}
