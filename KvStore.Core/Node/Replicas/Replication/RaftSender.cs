using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Sends the messages of one replica. Most go in frames that all partitions share. A large entry goes separately, in chunks. Entries that are not in memory
/// must first be read from the WAL.
/// </summary>
internal sealed class RaftSender(Shard shard, PartitionId id, RaftNode raft, PayloadLog log, WriteAheadLog wal)
{
    private readonly ColdAppends _coldAppends = new(shard, id, raft, log, wal);

    /// <summary>
    /// The replica on each node that the configuration here does not name. A new member may lead or stand for election before its addition is applied
    /// here. If this replica did not answer it, two live voters of three could neither elect nor commit.
    /// </summary>
    private readonly Dictionary<NodeId, ReplicaId> _nonMembers = [];

    private NodeContext Context => shard.Context;

    /// <summary>Notes the node of a replica from which a message has arrived.</summary>
    public void OnMessage(ReplicaId replica, NodeId node)
    {
        if (!raft.Configuration.Contains(replica)) _nonMembers[node] = replica;
    }

    /// <summary>Returns the node of a replica, or none if the replica is not known.</summary>
    public NodeId NodeOf(ReplicaId replica)
    {
        if (replica.IsNone) return default;
        if (raft.Configuration.Find(replica) is { } member) return member.Node;
        foreach (var (node, nonMember) in _nonMembers)
            if (nonMember == replica) return node;
        return default;
    }

    public void Send(in OutgoingMessage outgoing)
    {
        var message = outgoing.Message;
        var to = NodeOf(message.To);
        if (to.IsNone) return;
        if (message.Type == RaftMessageType.Append && _coldAppends.TryTake(to, message)) return;
        if (message.EntryCount == 1 && raft.Log.SizeAt(message.Index.Next) > Context.Fragments.LargeBytes) SendLarge(to, message);
        else Write(shard.Outbox.BufferFor(to, message.Type, outgoing.AfterDurable), message);
    }

    /// <summary>An entry that is in flight is not sent again, although Raft repeats it when the follower is silent for long.</summary>
    private void SendLarge(NodeId to, in RaftMessage append)
    {
        var number = RaftBatch.NumberOf(id, append.Index);
        if (Context.Fragments.Holds(to, PeerFrame.Raft, number)) return;
        var index = append.Index.Next;
        var payload = log.Keep(index);
        var head = new ByteBuffer();
        var start = RaftBatch.Begin(head, id, append);
        RaftBatch.AddEntryHead(head, raft.Log.TermAt(index), payload.Length);
        RaftBatch.End(head, start, payload.Length);
        if (!Context.Fragments.TrySendLarge(to, PeerFrame.Raft, number, head.Detach(), payload))
            Interlocked.Increment(ref Context.Counters.RaftMessagesDropped);
    }

    private void Write(ByteBuffer buffer, in RaftMessage message)
    {
        var start = RaftBatch.Begin(buffer, id, message);
        var index = message.Index;
        for (var i = 0; i < message.EntryCount; i++)
        {
            index = index.Next;
            Invariant.Check(log.TryGet(index, out var payload));
            RaftBatch.AddEntry(buffer, raft.Log.TermAt(index), payload);
        }

        RaftBatch.End(buffer, start);
    }
}
