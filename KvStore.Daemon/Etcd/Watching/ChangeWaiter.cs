using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>A watch of the listener itself, which ends with its first changes.</summary>
internal sealed class ChangeWaiter : IWatchSink
{
    private readonly TaskCompletionSource<IReadOnlyList<HistoryChange>> _changes = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public bool IsIdle => true;

    /// <summary>Returns the first changes behind a revision. It returns none if it has lost its place, and the caller must read again.</summary>
    /// <exception cref="EtcdException">The node reaches no primary.</exception>
    public static async Task<IReadOnlyList<HistoryChange>> NextAsync(EtcdBackend node, RangeRequest keys, long after, CancellationToken end)
    {
        var waiter = new ChangeWaiter();
        var watch = new Watch(0, new WatchCreateRequest { Key = keys.Key, RangeEnd = keys.RangeEnd }, waiter) { Next = after + 1 };
        while (!node.Watches.TryAdd(watch, watch.Next - 1))
        {
            end.ThrowIfCancellationRequested();
            var page = await node.HistoryAsync(null, new HistoryRequest(watch.Keys, watch.Next));
            if (page.Oldest != 0 || page.Changes.Count > 0) return page.Changes;
            watch.Next = page.Next;
        }

        try
        {
            return await waiter._changes.Task.WaitAsync(end);
        }
        finally
        {
            node.Watches.Remove(watch);
        }
    }

    public bool TryDeliver(Watch watch, List<HistoryChange> changes)
    {
        _changes.TrySetResult(changes);
        return true;
    }

    public void OnBehind(Watch watch) => _changes.TrySetResult([]);

    public void OnProgress() => throw new InvalidOperationException("a waiter asks for no progress");

    public void OnFailure(EtcdException failure) =>
        _ = failure.Kind == EtcdFailure.NoLeader ? _changes.TrySetException(failure) : _changes.TrySetResult([]);
}
