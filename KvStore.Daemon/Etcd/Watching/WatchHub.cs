using KvStore.Core.Node.Etcd;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>Serves all watches of a node that are up to date with long polls of the history. It polls only while there are any. Any thread.</summary>
/// <remarks>
/// A watch that begins in the past, or whose client reads too slowly, reads the history by itself, and joins when it has reached the hub. Its position is a
/// revision either way, so it misses and repeats none, and the hub keeps nothing for it.
///
/// One poll waits at the primary, which knows of a lone write first. In a stream of writes, that poll is mostly in
/// transit, while each append tells a follower what is committed. So a second poll waits at this node's follower.
/// </remarks>
/// <param name="read">Fails only with an <see cref="EtcdException"/>.</param>
internal sealed class WatchHub(Func<HistoryRequest, Task<HistoryReply>> read, ILogger log)
{
    /// <summary>A poll without rows confirms the primary, so this is also how soon its loss is noticed.</summary>
    private const uint PollMs = 1_000;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly HashSet<Watch> _watches = [];
    private readonly HashSet<IWatchSink> _awaitingProgress = [];
    private bool _isPolling;
    private bool _isPollingFollower;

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

            if (!_isPollingFollower)
            {
                _isPollingFollower = true;
                _ = Task.Run(PollFollowerAsync);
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
                var poll = NextPoll();
                var page = await read(poll);
                failingSince = null;
                if (!Advance(() => TakeFromPrimary(poll.Revision, page))) return;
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

    /// <summary>It only delivers sooner. The poll of the primary deals with gaps and outages.</summary>
    private async Task PollFollowerAsync()
    {
        for (var continues = true; continues;)
        {
            var poll = NextPoll() with { IsFromFollower = true };
            var page = await TryReadAsync(poll);
            if (page is null) await Task.Delay(TimeSpan.FromMilliseconds(PollMs));
            else if (page.Next <= poll.Revision) await Task.Delay(s_retryPause); // A full shard lets no poll wait.
            lock (_gate)
            {
                if (page is not null) Deliver(poll.Revision, page);
                ReportProgress();
                continues = _isPollingFollower = _isPolling;
            }
        }
    }

    /// <summary>Returns null if the follower cannot serve the poll.</summary>
    private async Task<HistoryReply?> TryReadAsync(HistoryRequest poll)
    {
        try
        {
            return await read(poll) is { Oldest: 0 } page ? page : null;
        }
        catch (Exception cause)
        {
            if (cause is not EtcdException) log.LogError(cause, "the etcd listener's poll of its own replica failed");
            return null;
        }
    }

    private HistoryRequest NextPoll()
    {
        lock (_gate) return new HistoryRequest(EtcdKeys.All, _next) { WaitMs = PollMs };
    }

    private void ReportProgress()
    {
        foreach (var sink in _awaitingProgress) sink.OnProgress();
        _awaitingProgress.Clear();
    }

    /// <summary>Returns whether a watch is left afterwards.</summary>
    private bool Advance(Action? step)
    {
        lock (_gate)
        {
            step?.Invoke();
            ReportProgress();
            return _isPolling = _watches.Count > 0;
        }
    }

    private void TakeFromPrimary(long from, HistoryReply page)
    {
        // Only a forced recovery loses revisions. A client that resumed would wait for the old ones, and miss the new.
        if (page.Current < from - 1) Fail(EtcdException.Compacted);
        else Deliver(from, page);
    }

    /// <param name="from">Where the page begins. The hub may have advanced since, or begun again further back.</param>
    private void Deliver(long from, HistoryReply page)
    {
        if (from > _next || Math.Max(page.Next, page.Oldest) <= _next) return;
        if (from < _next) page = page with { Changes = [.. page.Changes.Where(change => change.Record.ModRevision >= _next)] };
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
