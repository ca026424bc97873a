using System.Runtime.InteropServices;

namespace KvStore.Protocol.Client.Leasing;

/// <summary>A monotonic clock that advances while the host is suspended, as the clocks of the nodes do.</summary>
internal static partial class BootClock
{
    private const int ClockBootTime = 7;

    public static long NowMs => OperatingSystem.IsLinux() && GetTime(ClockBootTime, out var time) == 0
        ? (time.Seconds * 1_000L) + (time.Nanoseconds / 1_000_000)
        : Environment.TickCount64;

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, out TimeSpec time);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct TimeSpec(nint Seconds, nint Nanoseconds);
}
