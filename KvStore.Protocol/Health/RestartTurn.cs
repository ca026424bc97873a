using System.ComponentModel;

namespace KvStore.Protocol.Health;

/// <summary>
/// Members whose program was replaced restart one after the other: the one with the smallest number first, and only while all others are well. They know this
/// from each other's reports, so nobody has to give turns out.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class RestartTurn
{
    /// <summary>A release that crashes after some seconds must not take the next node with it.</summary>
    private const ulong ProvenMs = 60_000;

    /// <summary>Whether it is the turn of a member that has said for some seconds that it waits for it.</summary>
    public static bool IsOf(ushort node, ClusterHealth cluster) =>
        cluster.Members.Where(member => member.Status is { AwaitsRestart: true }).Select(member => member.Member.Node).DefaultIfEmpty().Min() == node
        && cluster.Members.All(member => member.Member.Node == node || member is { IsWell: true, Status.UptimeMs: >= ProvenMs })
        && StopSafety.Of(cluster, [node]) is { IsSafe: true, Reasons.Count: 0 };
}
