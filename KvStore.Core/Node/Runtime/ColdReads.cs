using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Reads tables and the log for shards and connections, on a few separate threads. So a slow disk delays neither an event loop nor the thread pool.
/// The reads of one partition happen one at a time, in order.
/// </summary>
internal sealed class ColdReads : IDisposable
{
    private const int MaxWaiting = 1024;
    private const long MaxWaitingBytes = 32L << 20;

    private readonly ILane[] _lanes;
    private int _waiting;
    private long _waitingBytes;

    /// <param name="scheduler">Creates the threads.</param>
    /// <param name="name">Of the lanes.</param>
    /// <param name="lanes">How many reads run at the same time.</param>
    public ColdReads(IScheduler scheduler, string name, int lanes)
    {
        _lanes = new ILane[lanes];
        for (var i = 0; i < lanes; i++) _lanes[i] = scheduler.CreateLane($"{name}-{i}");
    }

    /// <summary>Runs a read, which may block on the disk and must not throw. Not after <see cref="Dispose"/>.</summary>
    public void Post(PartitionId partition, Action read) => _lanes[partition.Value % _lanes.Length].Post(new WorkItem(read));

    /// <summary>As <see cref="Post"/>. False if too many such reads wait, or if the requests that wait for them have too many bytes.</summary>
    public bool TryPost(PartitionId partition, int bytes, Action read)
    {
        var waiting = Interlocked.Increment(ref _waiting);
        if (Interlocked.Add(ref _waitingBytes, bytes) > MaxWaitingBytes || waiting > MaxWaiting)
        {
            Leave(bytes);
            return false;
        }

        try
        {
            Post(partition, () =>
            {
                read();
                Leave(bytes);
            });
            return true;
        }
        catch (ObjectDisposedException)
        {
            // The node is stopping at this moment.
            Leave(bytes);
            return false;
        }
    }

    /// <summary>Queued reads still run.</summary>
    public void Dispose()
    {
        foreach (var lane in _lanes) lane.Dispose();
    }

    private void Leave(int bytes)
    {
        Interlocked.Decrement(ref _waiting);
        Interlocked.Add(ref _waitingBytes, -bytes);
    }
}
