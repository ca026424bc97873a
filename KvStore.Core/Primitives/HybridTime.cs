namespace KvStore.Core.Primitives;

/// <summary>Converts between the ticks of a <see cref="HybridTimestamp"/> and ms since the Unix epoch.</summary>
internal static class HybridTime
{
    private const int CounterBits = 16;

    public static long MsOf(ulong ticks) => (long)(ticks >> CounterBits);

    public static ulong TicksOf(long ms) => (ulong)ms << CounterBits;
}
