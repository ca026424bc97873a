using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>Proposes changes of the Raft configuration on a leader.</summary>
internal static class Reconfiguration
{
    /// <summary>
    /// Proposes the next configuration of the group. Ignored if this replica does not lead, or if the change is not possible now: the caller asks
    /// again. A new member gets its replica id here.
    /// </summary>
    /// <param name="current">See <see cref="ShardEvent.Reconfigure"/>.</param>
    public static void Propose(Replica replica, ConfigurationChange change, LogIndex current)
    {
        var raft = replica.Raft;
        if (raft.Configuration.Index != current) return;
        var at = raft.Log.LastIndex.Next;
        if (change.Kind == ConfigurationChangeKind.AddLearner) change = ConfigurationChange.AddLearner(change.Member with { Replica = ReplicaId.AddedAt(at) });
        if (raft.Role != RaftRole.Leader || ConfigurationChange.Refusal(raft.Configuration, change) is not null) return;
        var next = ConfigurationChange.Apply(raft.Configuration, change).At(at);
        var payload = new ByteBuffer();
        replica.Stamp(EntryKind.Configuration, payload.Take(EntryHeader.Size));
        payload.Append(next.Encode());
        if (raft.ProposeConfiguration(payload.Length, out var index) != ProposeResult.Accepted) return;
        Invariant.Check(index == next.Index);
        replica.Append(index, payload.Written);
    }
}
