using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Retention;

/// <summary>Computes how many bytes the disks of a partition leave for one kind of history.</summary>
/// <remarks>
/// All replicas must keep the same records, and nothing brings a trimmed history back. So a shortage counts only if
/// trimming can end it, and that of a minority only if it lasts.
/// </remarks>
internal sealed class HistoryLimit(NodeContext context, Heartbeats heartbeats, LocalReplica led)
{
    /// <summary>With its garbage in the tables, a trim frees up to so many times a history's size.</summary>
    private const int FreedFactor = 4;

    private const long Unlimited = long.MaxValue / 8;

    /// <summary>
    /// A shortage on the fullest disk must last to count. Its limit is the highest one that it has allowed in the last
    /// two windows of this length.
    /// </summary>
    private const long WindowNs = 120 * NodeServices.SecondNs;

    private (long Before, long Current, long EndsNs) _windows = (Unlimited, Unlimited, context.NowNs + WindowNs);
    private NodeId _fullest;

    /// <summary>The reports of the other replicas' nodes, if they are up.</summary>
    public IEnumerable<StatusReply> Reports => led.Status.Configuration.Members
        .Select(member => heartbeats.Find(member.Node) is { Alive: true } peer ? peer.Report : null)
        .OfType<StatusReply>();

    /// <summary>Says for the log why a history must shrink to a limit.</summary>
    public string ReasonFor(long limit) => limit < context.Options.HistoryBytes
        ? $"{context.NameOf(_fullest)} is short of disk space"
        : $"the limit of {limit >> 20} MiB is reached";

    /// <summary>Returns the limit that the disks set. It may be above <see cref="NodeOptions.HistoryBytes"/>.</summary>
    /// <param name="bytes">The size of the history.</param>
    /// <param name="others">The sizes of the histories that share its part of the disks.</param>
    public long OfDisks(long bytes, params long[] others)
    {
        var limits = Reports.Where(report => report.ReserveBytes > 0)
            .Select(report => (Node: new NodeId(report.Node), Bytes: Of(SpareOf(report))))
            .Append((Node: context.Self, Bytes: Of(context.Storage().SpareBytes)))
            .OrderBy(limit => limit.Bytes).ToList();
        if (context.NowNs >= _windows.EndsNs) _windows = (_windows.Current, 0, context.NowNs + WindowNs);
        _windows.Current = Math.Max(_windows.Current, limits[0].Bytes);
        _fullest = limits[0].Node;
        return Math.Min(limits[(limits.Count - 1) / 2].Bytes, Math.Max(_windows.Before, _windows.Current));

        static long SpareOf(StatusReply report) => (long)report.FreeBytes - (long)report.ReserveBytes;

        long Of(long spare) => spare < -FreedFactor * (bytes + others.Sum()) ? Unlimited
            : Math.Max(HistorySpace.MinBytes, HistorySpace.ShareOf([bytes, .. others], spare / HistorySpace.Divisor));
    }
}
