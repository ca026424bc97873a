using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Gc;

/// <summary>Computes how many bytes a history may take.</summary>
internal sealed class HistoryLimit(NodeContext context, Heartbeats heartbeats)
{
    /// <summary>Watches that are up to date, and the undo of the last changes, must survive on a full disk, too.</summary>
    private const long MinBytes = 4 << 20;

    /// <summary>A history takes at most this fraction of the spare space. Compaction needs several times as much.</summary>
    private const int SpaceDivisor = 8;

    /// <summary>The replica with the least space decides, because all must keep the same records.</summary>
    /// <param name="primaries">How many primaries each put a history of this size on a disk.</param>
    public long Of(LocalReplica led, int primaries = 1)
    {
        var spare = context.Storage().SpareBytes;
        foreach (var member in led.Status.Configuration.Members)
        {
            if (heartbeats.Find(member.Node)?.Report is { ReserveBytes: > 0 } report)
                spare = Math.Min(spare, (long)report.FreeBytes - (long)report.ReserveBytes);
        }

        return Math.Min(context.Options.HistoryBytes, Math.Max(MinBytes, spare / SpaceDivisor / primaries));
    }

    /// <summary>Returns the size to which the largest parts must shrink, so that all fit into a limit together.</summary>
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
