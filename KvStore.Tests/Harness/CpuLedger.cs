using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using NUnit.Framework.Internal;

namespace KvStore.Tests.Harness;

/// <summary>
/// The CPU time of each fixture: that of the threads while they work for its tests, and that of its child processes.
/// The kernel sums the ended children of the whole process, so the code that waits for one collects at once.
/// </summary>
internal static partial class CpuLedger
{
    private const int ThreadClock = 3;
    private const int Children = -1;

    private static readonly ConcurrentDictionary<string, long> s_nanoseconds = new();
    private static readonly AsyncLocal<string?> s_fixture = new(change => OnSwitch(change.PreviousValue));
    private static readonly Lock s_gate = new();
    private static long s_childrenNs;

    [ThreadStatic]
    private static long t_switchedNs;

    /// <summary>Charges this thread and the work that it begins to a fixture, or to none.</summary>
    public static void WorkFor(string? fixture) => s_fixture.Value = fixture;

    /// <summary>Charges the children that have ended since the last call to the current fixture.</summary>
    public static void CollectChildren()
    {
        // struct rusage begins with the user time and the system time, each in seconds and microseconds.
        Span<long> usage = stackalloc long[18];
        lock (s_gate)
        {
            _ = GetUsage(Children, usage);
            var totalNs = ((usage[0] + usage[2]) * 1_000_000_000) + ((usage[1] + usage[3]) * 1_000);
            Charge(TestExecutionContext.CurrentContext.CurrentTest?.ClassName, totalNs - s_childrenNs);
            s_childrenNs = totalNs;
        }
    }

    /// <summary>Writes the name and the seconds of each fixture.</summary>
    public static void Save(string file) =>
        File.WriteAllLines(file, s_nanoseconds.Select(cost => $"{cost.Key} {cost.Value / 1_000_000_000}"));

    private static void OnSwitch(string? from)
    {
        Span<long> time = stackalloc long[2];
        _ = GetTime(ThreadClock, time);
        var nowNs = (time[0] * 1_000_000_000) + time[1];
        Charge(from, nowNs - t_switchedNs);
        t_switchedNs = nowNs;
    }

    private static void Charge(string? fixture, long ns)
    {
        if (fixture is null) return;
        s_nanoseconds.AddOrUpdate(fixture, static (_, ns) => ns, static (_, a, b) => a + b, ns);
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, Span<long> time);

    [LibraryImport("libc", EntryPoint = "getrusage")]
    private static partial int GetUsage(int who, Span<long> usage);
}
