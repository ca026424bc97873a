using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>How old the newest nightly snapshot is, on whichever host it lies.</summary>
internal static class SnapshotAge
{
    /// <summary>Null if no reachable node has one.</summary>
    public static TimeSpan? Of(ClusterHealth cluster, DateTimeOffset now)
    {
        var newest = cluster.Members.Max(member => member.Status?.NewestSnapshotMs) ?? 0;
        return newest == 0 ? null : now - DateTimeOffset.UnixEpoch - TimeSpan.FromMilliseconds(newest);
    }

    /// <summary>A clause.</summary>
    public static string Describe(TimeSpan? age) =>
        age is { } known ? $"the newest nightly snapshot is {SpokenDuration.Of(known)} old" : "no reachable node has a nightly snapshot";
}
