using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>Logs detached writes that a node sends to the leader here.</summary>
internal sealed class MergeReceiver
{
    private readonly Shard _shard;
    private readonly Replica _replica;
    private readonly RaftNode _raft;
    private readonly WriteChecks _admission;
    private readonly ApplyQueue _applies;

    /// <summary>
    /// Up to which time the log has each node's writes, since this replica leads in its term. A node sends them again until it has applied them, which can
    /// take long if it is far behind.
    /// </summary>
    private readonly Dictionary<NodeId, ulong> _logged = [];
    private Term _term;

    public MergeReceiver(Shard shard, Replica replica, RaftNode raft, WriteChecks admission, ApplyQueue applies)
    {
        (_shard, _replica, _raft, _admission, _applies) = (shard, replica, raft, admission, applies);
        applies.Merged = OnMerged;
    }

    /// <summary>Logs as many of the writes as the leader admits. The sender retransmits the others.</summary>
    /// <param name="from">The node that acknowledged the writes.</param>
    /// <param name="message">A <see cref="MergeMessage"/>.</param>
    public void Take(NodeId from, ReadOnlySpan<byte> message)
    {
        if (_raft.Term != _term) _logged.Clear();
        _term = _raft.Term;
        MergeMessage.PartitionOf(message, out var writes);
        while (_admission.TakesMerges && MergeMessage.TryTake(ref writes, out var payload))
        {
            _replica.Stamp(EntryKind.Merge, payload);
            if (!EntryCheck.IsWellFormed(payload) || MergeHead.Read(payload).Node != from) break;
            var time = MergeHead.Read(payload).Time;
            if (time <= _logged.GetValueOrDefault(from)) continue;
            if (_raft.Propose(payload.Length, out var index) != ProposeResult.Accepted) break;
            _logged[from] = time;
            _replica.Append(index, payload);
            _replica.Latches.OnMerge();
            _applies.Prefetch(index, payload, isAwaited: false);
        }

        if (_raft.Role == RaftRole.Leader && _raft.Configuration.ReplicaOn(from) is null) MergeAnswer.Send(_shard.Context, _replica.Store, from);
    }

    /// <summary>A node without a replica does not see its writes being merged. It sends the next ones when the last one is.</summary>
    private void OnMerged(MergeHead write)
    {
        if (write.Time == _logged.GetValueOrDefault(write.Node) && _raft.Configuration.ReplicaOn(write.Node) is null)
            MergeAnswer.Send(_shard.Context, _replica.Id, write.Node, write.Time);
    }
}
