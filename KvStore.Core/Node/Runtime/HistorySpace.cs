namespace KvStore.Core.Node.Runtime;

/// <summary>How much of a disk one kind of history may take.</summary>
internal static class HistorySpace
{
    /// <summary>
    /// Watches that are up to date, and the undo of the last changes, must survive on a full disk, too.
    /// </summary>
    public const long MinBytes = 4 << 20;

    /// <summary>
    /// A history takes at most this fraction of the spare space. Compaction needs several times as much.
    /// </summary>
    public const int Divisor = 8;

    /// <summary>Returns the limit that a node's options and its own disk set now.</summary>
    public static long LimitOn(NodeContext node) =>
        Math.Min(node.Options.HistoryBytes, Math.Max(MinBytes, node.Storage().SpareBytes / Divisor));

    /// <summary>
    /// Returns the size to which the largest parts must shrink, so that all fit into a limit together.
    /// </summary>
    public static long ShareOf(IEnumerable<long> sizes, long limit)
    {
        long[] sorted = [.. sizes.Order()];
        for (var i = 0; i < sorted.Length - 1 && sorted[i] <= limit / (sorted.Length - i); i++)
        {
            limit -= sorted[i];
            sorted[i] = -1;
        }

        return limit / Math.Max(1, sorted.Count(size => size >= 0));
    }
}
