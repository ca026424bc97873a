using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Replicas;

/// <summary>Bounds the client requests and the Raft messages in a shard's queue. Any thread.</summary>
internal sealed class ShardQueueLimits(NodeOptions options)
{
    public const long RequestBytes = 64L << 20;

    private const int MaxRequests = 16_384;

    private readonly long _maxRequestBytes = options.QueueBytes(RequestBytes);
    private readonly long _maxRaftBytes = options.QueueBytes(256L << 20);
    private int _requests;
    private long _requestBytes;
    private long _raftBytes;

    /// <param name="bytes">The size of a write's entry, or 0 for a read.</param>
    public bool TryReserveRequest(int bytes)
    {
        var requests = Interlocked.Increment(ref _requests);
        var requestBytes = Interlocked.Add(ref _requestBytes, bytes);
        if (requests <= MaxRequests && requestBytes <= _maxRequestBytes) return true;
        ReleaseWrite(bytes);
        return false;
    }

    public void ReleaseRead() => Interlocked.Decrement(ref _requests);

    public void ReleaseWrite(int bytes)
    {
        Interlocked.Decrement(ref _requests);
        Interlocked.Add(ref _requestBytes, -bytes);
    }

    public bool TryReserveRaft(int bytes)
    {
        if (Interlocked.Add(ref _raftBytes, bytes) <= _maxRaftBytes) return true;
        ReleaseRaft(bytes);
        return false;
    }

    public void ReleaseRaft(int bytes) => Interlocked.Add(ref _raftBytes, -bytes);
}
