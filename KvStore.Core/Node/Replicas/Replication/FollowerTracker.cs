using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>What a leader knows about another member of its group, while that has learners.</summary>
/// <param name="HasAnswered">Whether it has stored an entry. Before that, its node may not have opened the replica.</param>
/// <param name="HasCaughtUp">Whether it durably holds everything that the leader's log held a second ago, so it does not delay writes as a voter.</param>
internal readonly record struct MemberProgress(ReplicaId Replica, bool HasAnswered, bool HasCaughtUp);

/// <summary>Measures how far the other replicas of a group are behind the one here, if that one leads.</summary>
internal sealed class FollowerTracker(NodeContext context, PartitionId id, RaftNode raft, ReplicaStatus status, ISnapshots snapshots)
{
    private const int SecondMs = 1_000;

    private readonly LagMeter _lag = new();
    private (Term Term, LogIndex Commit) _undecided;
    private (Term Term, LogIndex Last, long AtMs) _newest;
    private LogIndex? _secondAgo;

    /// <summary>Whether this leader waits for a majority, and no entry has been committed for a while. Ends with the next committed entry.</summary>
    public bool IsUndecided => raft.Role == RaftRole.Leader && _undecided == (raft.Term, raft.Commit);

    /// <summary>Whether this leader is the only voter, because a forced recovery gave up the others. A strong write promises more than one replica.</summary>
    public bool IsAlone => raft.Role == RaftRole.Leader && raft.Configuration.Voters.Length == 1;

    /// <summary>When a write has waited this long for a majority, the next one would have no better chance.</summary>
    private double UndecidedSeconds => (Math.Max(5_000_000_000, 5 * context.Options.TimeoutNs) + (2 * QuorumSyncTime.Of(context, raft.Configuration))) / 1e9;

    /// <summary>Publishes how far the members are. Called at least once a second, and at every tick while there are learners.</summary>
    public void PublishProgress(long nowMs)
    {
        if (_newest.Term != raft.Term || raft.Role != RaftRole.Leader)
        {
            // The log of an earlier term may have ended elsewhere.
            _secondAgo = null;
            _newest = (raft.Term, raft.Log.LastIndex, nowMs);
        }
        else if (nowMs - _newest.AtMs >= SecondMs)
        {
            _secondAgo = _newest.Last;
            _newest = (raft.Term, raft.Log.LastIndex, nowMs);
        }

        var isChanging = raft.Role == RaftRole.Leader && !raft.Configuration.Learners.IsEmpty;
        if (isChanging || status.Members.Length > 0)
            status.Members = isChanging ? [.. raft.Configuration.Members.Select(member => ProgressOf(member.Replica))] : [];
    }

    /// <summary>How far the voters on other nodes are behind. Empty if this replica does not lead. Called once a second.</summary>
    public List<(NodeId Node, ReplicationLag Lag)> MeasureLag(long nowNs)
    {
        var lags = new List<(NodeId, ReplicationLag)>();
        if (raft.Role != RaftRole.Leader) return lags;
        var held = raft.Log.LastIndex;
        foreach (var member in raft.Configuration.Voters)
            if (raft.TryGetProgress(member.Replica, out var progress)) held = LogIndex.Min(held, progress.Match);
        _lag.Look(raft.Term, held, raft.Log.LastIndex, nowNs);
        var waitSeconds = _lag.Measure(raft.Commit, raft.Log, nowNs).Seconds;
        _undecided = waitSeconds > 0 && waitSeconds >= UndecidedSeconds ? (raft.Term, raft.Commit) : default;
        foreach (var member in raft.Configuration.Voters)
        {
            if (!raft.TryGetProgress(member.Replica, out var progress)) continue;

            // A snapshot stores entries without an acknowledgement for each.
            var getsSnapshot = progress.State == ProgressState.Snapshot && !snapshots.IsStuck(id, member.Node);
            var storedMs = getsSnapshot ? nowNs / 1_000_000 : progress.StoredMs;
            var lag = _lag.Measure(progress.Match, raft.Log, nowNs, progress.State == ProgressState.Snapshot) with { StoredMs = storedMs };
            lags.Add((member.Node, progress.HasForgotten ? lag with { Forgetful = 1 } : lag));
        }

        return lags;
    }

    private MemberProgress ProgressOf(ReplicaId member) => raft.TryGetProgress(member, out var progress) && progress.Match > LogIndex.Zero
        ? new MemberProgress(member, HasAnswered: true, HasCaughtUp: progress.Match >= _secondAgo && !progress.HasForgotten)
        : new MemberProgress(member, HasAnswered: false, HasCaughtUp: false);
}
