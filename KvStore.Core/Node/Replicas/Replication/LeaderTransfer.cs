using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Transfers leadership of a partition to another replica. Proposals stop meanwhile, so it only begins if it will be short, and only one runs at a time. A
/// replica that reports corruption never gets leadership.
/// </summary>
internal sealed class LeaderTransfer(Shard shard, RaftNode raft, ReplicaStatus status)
{
    /// <summary>How many entries the new leader may lack. Proposals wait until it has them.</summary>
    public const long MaxLag = 1024;

    /// <summary>How often a corrupt leader looks for a healthy successor. Proposals stop during each attempt.</summary>
    private const long CorruptRetryMs = 5_000;

    private readonly Dictionary<ReplicaId, long> _corruptUntilMs = [];
    private long _retryAtMs;
    private (ReplicaId Target, TransferReason Reason) _begun;

    /// <summary>Notes that another replica reports corruption, which it repeats with each heartbeat.</summary>
    public void NoteCorrupt(ReplicaId replica)
    {
        _corruptUntilMs[replica] = shard.NowMs + shard.Context.Options.TimeoutMs;
        status.OtherCorruptUntilNs = shard.NowNs + shard.Context.Options.TimeoutNs;
    }

    public bool TryTo(NodeId node, TransferReason reason)
    {
        if (raft.Configuration.ReplicaOn(node) is not { } replica || !MayTakeOver(replica)) return false;
        var syncMs = (int)((shard.Context.SyncNsOf(node) ?? 0) / 1_000_000);
        if (!raft.TransferLeadership(replica, shard.NowMs, graceMs: 2 * syncMs)) return false;
        _begun = (replica, reason);
        return true;
    }

    /// <summary>Counts a transfer if its target is the next leader. Called whenever Raft may have changed.</summary>
    public void Track()
    {
        if (raft.Role == RaftRole.Leader)
        {
            // Raft ends a transfer at its timeout. It begins one by itself only when a halted replica must not lead.
            if (raft.TransferTarget != _begun.Target) _begun = (raft.TransferTarget, TransferReason.Halt);
        }
        else if (!_begun.Target.IsNone && !raft.Leader.IsNone)
        {
            if (raft.Leader == _begun.Target && raft.Configuration.Find(raft.Leader) is { } leader)
                shard.Context.Counters.Transfers.Add(shard.Context.NameOf(leader.Node), _begun.Reason);
            _begun = default;
        }
    }

    /// <summary>
    /// Reacts to corruption in this replica's store. The replica keeps running, and heartbeats report the corruption until the leader repairs it. A corrupt
    /// leader first transfers leadership, unless both other replicas are corrupt too. Called at least once a second.
    /// </summary>
    /// <returns>Whether a transfer has begun.</returns>
    public bool CheckCorruption(CorruptionException? corruption)
    {
        if (corruption is null)
        {
            // Some disk errors are transient.
            status.HasCorruption = false;
            return false;
        }

        if (!status.HasCorruption)
            shard.Context.Log.Warn($"partition {status.Id.Value}: waits to be repaired, because some of its records cannot be read: {corruption.Message}");
        status.HasCorruption = true;
        if (raft.Role != RaftRole.Leader || shard.NowMs < _retryAtMs) return false;
        _retryAtMs = shard.NowMs + CorruptRetryMs;
        foreach (var member in raft.Configuration.Voters)
            if (member.Replica != raft.Self && TryTo(member.Node, TransferReason.Corruption)) return true;
        return false;
    }

    private bool MayTakeOver(ReplicaId replica) =>
        raft.TransferTarget.IsNone && _corruptUntilMs.GetValueOrDefault(replica) <= shard.NowMs
        && raft.TryGetProgress(replica, out var progress) && progress.State == ProgressState.Replicate
        && raft.Log.LastIndex - progress.Match <= (ulong)MaxLag;
}
