using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>Gives the Raft messages of peers to the shards that own their partitions. Any thread.</summary>
internal sealed class RaftInbox(Shard[] shards)
{
    /// <summary>Takes over a frame that came in chunks. An append of one large entry is not copied again.</summary>
    public void TakeLarge(NodeId from, PeerFrame type, PooledBytes frame)
    {
        if (type == PeerFrame.Raft)
        {
            var rest = frame.Span;
            if (RaftBatch.TryTake(ref rest, out var id, out _) && rest.IsEmpty) ShardOf(id).PostRaft(from, frame);
            return;
        }

        Take(from, type, frame.Span);
        frame.Release();
    }

    /// <summary>Takes over a frame of Raft messages, merges or merge answers.</summary>
    public void Take(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.Raft) Take(from, body);
        else if (type == PeerFrame.Merge && MergeMessage.PartitionOf(body, out _) is { } id) ShardOf(id).Post(ShardEvent.Merge(id, from, body.ToArray()));
        else if (type == PeerFrame.Merged && MergeAnswer.TryRead(body) is { } merged) PostMerged(merged.Partition, merged.Through);
    }

    private void PostMerged(PartitionId id, ulong through) => ShardOf(id).Post(ShardEvent.ForShard(shard => shard.MergeQueues.OnMerged(id, through)));

    private Shard ShardOf(PartitionId id) => shards[Shard.NumberOf(id, shards.Length)];

    private void Take(NodeId from, ReadOnlySpan<byte> body)
    {
        if (shards.Length == 1)
        {
            shards[0].PostRaft(from, PooledBytes.CopyOf(body));
            return;
        }

        // Neighbouring messages for one shard stay together. One shard of the sender makes a batch, and most of it is for one shard here.
        var rest = body;
        var run = body;
        var runLength = 0;
        var runShard = -1;
        while (RaftBatch.TryTake(ref rest, out var id, out var message))
        {
            var shard = Shard.NumberOf(id, shards.Length);
            if (shard != runShard && runLength > 0)
            {
                shards[runShard].PostRaft(from, PooledBytes.CopyOf(run[..runLength]));
                run = run[runLength..];
                runLength = 0;
            }

            runShard = shard;
            runLength += message.Length;
        }

        if (runLength > 0) shards[runShard].PostRaft(from, PooledBytes.CopyOf(run[..runLength]));
    }
}
