using System.Diagnostics;

namespace KvStore.Bench.Load;

/// <summary>The monotonic clock, which is the same in all processes.</summary>
internal static class Monotonic
{
    public static double NowMs => Stopwatch.GetTimestamp() * (1e3 / Stopwatch.Frequency);
}
