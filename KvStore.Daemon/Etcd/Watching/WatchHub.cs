using KvStore.Core.Node.Etcd;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>Serves all watches of a node that are up to date with one long poll of the history. It polls only while there are any. Any thread.</summary>
/// <remarks>
/// A watch that begins in the past, or whose client reads too slowly, reads the history by itself, and joins when it has reached the hub. Its position is a
/// revision either way, so it misses and repeats none, and the hub keeps nothing for it.
/// </remarks>
/// <param name="read">Fails only with an <see cref="EtcdException"/>.</param>
internal sealed class WatchHub(Func<HistoryRequest, Task<HistoryReply>> read, ILogger log)
{
    /// <summary>Each poll confirms the primary, so this is also how soon its loss is noticed.</summary>
    private const uint PollMs = 1_000;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly HashSet<Watch> _watches = [];
    private readonly HashSet<IWatchSink> _awaitingProgress = [];
    private bool _isPolling;

    /// <summary>The first revision that the watches have not been given.</summary>
    private long _next;

    /// <summary>Without a primary for this long, all streams end. Their clients must not take silence for "no change".</summary>
    public static TimeSpan LeaderTimeout { get; } = TimeSpan.FromSeconds(3);

    /// <summary>Serves a watch from now on. Returns false if the watch is behind the hub.</summary>
    /// <param name="current">A revision that exists. A watch may begin far beyond it.</param>
    public bool TryAdd(Watch watch, long current)
    {
        lock (_gate)
        {
            if (!_isPolling)
            {
                (_isPolling, _next) = (true, Math.Min(watch.Next, current + 1));
                _ = Task.Run(PollAsync);
            }

            return watch.Next >= _next && _watches.Add(watch);
        }
    }

    /// <summary>The watch's sink hears no more of it when this has returned.</summary>
    public void Remove(Watch watch)
    {
        lock (_gate) _watches.Remove(watch);
    }

    /// <summary>Returns a revision up to which all watches of an idle sink are complete. Null if it is busy, or if that revision is too low.</summary>
    public long? Progress(IWatchSink sink, long atLeast)
    {
        lock (_gate)
        {
            if (!sink.IsIdle) return null;
            if (_next > atLeast) return _next - 1;
            _awaitingProgress.Add(sink);
            return null;
        }
    }

    private async Task PollAsync()
    {
        for (var failingSince = (long?)null; ;)
        {
            var begun = Environment.TickCount64;
            try
            {
                var page = await read(new HistoryRequest(EtcdKeys.All, _next) { WaitMs = PollMs });
                failingSince = null;
                if (!Advance(() => Deliver(page))) return;
            }
            catch (Exception cause)
            {
                if (cause is not EtcdException) log.LogError(cause, "the poll of the etcd listener failed");
                failingSince ??= begun;
                var isOver = Environment.TickCount64 - failingSince >= LeaderTimeout.TotalMilliseconds;
                if (!Advance(isOver ? () => Fail(EtcdException.NoLeader) : null)) return;
                await Task.Delay(s_retryPause);
            }
        }
    }

    /// <summary>Returns whether a watch is left afterwards.</summary>
    private bool Advance(Action? step)
    {
        lock (_gate)
        {
            step?.Invoke();
            foreach (var sink in _awaitingProgress) sink.OnProgress();
            _awaitingProgress.Clear();
            return _isPolling = _watches.Count > 0;
        }
    }

    private void Deliver(HistoryReply page)
    {
        if (page.Current < _next - 1)
        {
            // Only a forced recovery loses revisions. A client that resumed would wait for the old ones, and miss the new.
            Fail(EtcdException.Compacted);
            return;
        }

        var keys = page.Changes.Select(change => (ReadOnlyMemory<byte>)change.Key).Order(KeyComparer.Instance).ToArray();
        if (keys.Length > 0 || page.Oldest != 0) _watches.RemoveWhere(watch => !TryDeliver(watch, page, keys));
        _next = Math.Max(page.Next, page.Oldest);
    }

    /// <param name="keys">Those of the page, sorted.</param>
    private bool TryDeliver(Watch watch, HistoryReply page, ReadOnlyMemory<byte>[] keys)
    {
        if (page.Oldest == 0)
        {
            var first = Array.BinarySearch(keys, watch.Keys.Start, KeyComparer.Instance);
            if (first < 0 && (~first == keys.Length || !watch.Keys.Contains(keys[~first].Span))) return true;
            var wanted = page.Changes.Where(watch.Wants).ToList();
            if (wanted.Count == 0 || watch.Sink.TryDeliver(watch, wanted)) return true;
        }

        watch.Next = Math.Max(watch.Next, _next);
        watch.Sink.OnBehind(watch);
        return false;
    }

    private void Fail(EtcdException failure)
    {
        foreach (var sink in _watches.Select(watch => watch.Sink).Distinct()) sink.OnFailure(failure);
        _watches.Clear();
    }
}
