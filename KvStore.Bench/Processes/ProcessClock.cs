using System.Runtime.InteropServices;

namespace KvStore.Bench.Processes;

/// <summary>The exact CPU time of another process. /proc counts in steps of 10 ms, which is too coarse for a short window or an idle server.</summary>
internal static partial class ProcessClock
{
    /// <summary>Returns 0 if the process has ended.</summary>
    public static unsafe double CpuSeconds(int processId)
    {
        long* time = stackalloc long[2];
        return GetCpuClock(processId, out int clock) == 0 && GetTime(clock, time) == 0 ? time[0] + (time[1] / 1e9) : 0;
    }

    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int GetCpuClock(int processId, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static unsafe partial int GetTime(int clock, long* time);
}
