using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Remembers the members that go down while any member waits for its restart. The cluster's health cannot stop an
/// upgrade, because it recovers once other nodes have taken the replicas. Only one thread may use it.
/// </summary>
internal sealed class UpgradeTracker
{
    /// <summary>The key is the name, so that a node that rejoins with an empty store has come back, too.</summary>
    private readonly SortedDictionary<string, Sighting> _seen = new(StringComparer.Ordinal);
    private long _round;

    /// <summary>Takes the latest reports, and returns <see cref="StatusReply.AwaitedMembers"/>.</summary>
    public string[] Update(ClusterHealth cluster)
    {
        _round++;
        var isRolling = cluster.Members.Any(member => member.Status is { AwaitsRestart: true });
        foreach (var member in cluster.Members)
            if (member.Status is { } status) Note(member.Member, status, isRolling);
        return [.. SeenLastBefore(_round).Take(Limits.MaxNodes)];
    }

    private void Note(TopologyMember member, StatusReply status, bool isRolling)
    {
        var process = (status.Node, status.BootId);
        if (_seen.TryGetValue(member.Name, out var before) && before.Process != process)
        {
            if (status.UptimeMs < RestartTurn.ProvenMs) return;

            // This member has restarted and runs well. So members that failed before it no longer stop the upgrade.
            if (before.AwaitsRestart)
                foreach (var name in SeenLastBefore(before.Round)) _seen.Remove(name);
        }

        var isExpected = isRolling && member.State != MemberState.Leaving;
        if (isExpected) _seen[member.Name] = new Sighting(process, status.AwaitsRestart, _round);
        else _seen.Remove(member.Name);
    }

    private string[] SeenLastBefore(long round) =>
        [.. _seen.Where(entry => entry.Value.Round < round).Select(entry => entry.Key)];

    private readonly record struct Sighting((ushort Node, ulong Boot) Process, bool AwaitsRestart, long Round);
}
