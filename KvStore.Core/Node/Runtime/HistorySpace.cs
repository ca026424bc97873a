namespace KvStore.Core.Node.Runtime;

/// <summary>How much of a disk one kind of history may take.</summary>
internal static class HistorySpace
{
    /// <summary>Watches that are up to date, and the undo of the last changes, must survive on a full disk, too.</summary>
    public const long MinBytes = 4 << 20;

    /// <summary>A history takes at most this fraction of the spare space. Compaction needs several times as much.</summary>
    public const int Divisor = 8;

    /// <summary>Returns the limit that a node's options and its own disk set now.</summary>
    public static long LimitOn(NodeContext node) =>
        Math.Min(node.Options.HistoryBytes, Math.Max(MinBytes, node.Storage().SpareBytes / Divisor));
}
