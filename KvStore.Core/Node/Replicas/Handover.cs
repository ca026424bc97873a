using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Hands leadership of a partition to another replica. Proposals stop meanwhile, so it only begins if it will be short, and only one runs at a time.
/// A replica that says it is damaged never gets leadership.
/// </summary>
internal sealed class Handover(Shard shard, RaftNode raft, PartitionStatus status)
{
    /// <summary>How many entries the new leader may lack. Proposals wait until it has them.</summary>
    public const long MaxLag = 1024;

    /// <summary>How often a damaged primary looks for a successor. Proposals stop during each attempt.</summary>
    private const long LookForSoundMs = 5_000;

    private readonly Dictionary<ReplicaId, long> _damagedUntilMs = [];
    private long _lookForSoundAtMs;

    /// <summary>A replica says that it is damaged. It repeats this with each heartbeat.</summary>
    public void NoteDamaged(ReplicaId replica)
    {
        _damagedUntilMs[replica] = shard.NowMs + shard.Context.Options.TimeoutMs;
        status.OtherDamagedUntilNs = shard.NowNs + shard.Context.Options.TimeoutNs;
    }

    public bool TryTo(ReplicaId replica) => MayTakeOver(replica) && raft.TransferLeadership(replica, shard.NowMs, graceMs: 2 * SyncMsOf(replica));

    /// <summary>
    /// Some records of this replica cannot be read. It continues, and heartbeats say so, until the primary rebuilds it. If it is the primary itself,
    /// another replica has to take over first. If both others are damaged, this one continues to lead. Called at least once a second.
    /// </summary>
    /// <param name="damage">Null if there is none.</param>
    /// <returns>Whether a handover has begun.</returns>
    public bool LookAt(CorruptionException? damage)
    {
        if (damage is null)
        {
            // Some disk errors go away.
            status.HasDamage = false;
            return false;
        }

        if (!status.HasDamage) shard.Context.Log.Warn($"partition {status.Id.Value}: waits to be rebuilt, because some of its records cannot be read: {damage.Message}");
        status.HasDamage = true;
        if (raft.Role != RaftRole.Leader || shard.NowMs < _lookForSoundAtMs) return false;
        _lookForSoundAtMs = shard.NowMs + LookForSoundMs;
        foreach (var member in raft.Configuration.Voters)
            if (member.Replica != raft.Self && TryTo(member.Replica)) return true;
        return false;
    }

    private int SyncMsOf(ReplicaId replica) => (int)((shard.Context.SyncNsOf(raft.Configuration.Find(replica)!.Value.Node) ?? 0) / 1_000_000);

    private bool MayTakeOver(ReplicaId replica) =>
        raft.TransferTarget.IsNone && _damagedUntilMs.GetValueOrDefault(replica) <= shard.NowMs
        && raft.TryGetProgress(replica, out var progress) && progress.State == ProgressState.Replicate
        && raft.Log.LastIndex - progress.Match <= (ulong)MaxLag;
}
