namespace KvStore.Core.Health;

/// <summary>
/// Orders the rolling restart after the binaries were replaced: the member with the smallest id goes first, and only while all others are healthy. Each member
/// derives this from the status reports, so no coordinator is needed.
/// </summary>
internal static class RestartTurn
{
    /// <summary>The uptime that the other members need, so that a release that crashes after some seconds does not take the next node down too.</summary>
    internal const ulong ProvenMs = 60_000;

    /// <summary>Whether a member that has announced its pending restart for some seconds may restart now.</summary>
    public static bool IsOf(ushort node, ClusterHealth cluster) =>
        cluster.Members.Where(member => member.Status is { AwaitsRestart: true }).Select(member => member.Member.Node).DefaultIfEmpty().Min() == node
        && cluster.Members.All(member => member.Member.Node == node || member is { IsWell: true, Status.UptimeMs: >= ProvenMs })
        && !Awaited(cluster).Any()
        && StopSafety.Of(cluster, [node]) is { IsSafe: true, Reasons.Count: 0 };

    /// <summary>
    /// The names of the nodes that went down during an upgrade, and have not run for a minute since. They need not be
    /// members any more. One report is enough, because a node forgets them when it restarts.
    /// </summary>
    internal static IEnumerable<string> Awaited(ClusterHealth cluster) =>
        cluster.Members.SelectMany(member => member.Status?.AwaitedMembers ?? []).Distinct();
}
