using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>A poll that waits at a feed.</summary>
internal interface IHeldPoll
{
    ChangesRequest Request { get; }

    /// <summary>When it is answered without news (ns since boot).</summary>
    long DueNs { get; }

    /// <summary>When it arrived (ns since boot). A <see cref="LockQueue"/> dates it back.</summary>
    long StartedNs { get; set; }

    /// <summary>The client host that is charged for its memory.</summary>
    ulong Host { get; }

    /// <summary>Whether its client is still connected.</summary>
    bool IsOpen { get; }

    /// <summary>Answers it with what there is. It never blocks, and never throws.</summary>
    void Answer();
}

/// <summary>
/// The recent changes of one watched prefix or key on this node, and the polls that wait for more. All its watchers share it, and it keeps nothing for a
/// watcher between two polls but its place in a queue. So a slow watcher costs only itself. Any thread.
/// </summary>
/// <remarks>
/// Only one of the waiters for a lock can get it, so their polls are queued: a deletion wakes the first. The others sleep while the lock changes hands,
/// because their attempts would only fail and delay the holder. They get their news after a heartbeat without a change, since the first may have died.
/// </remarks>
/// <param name="host">The client host that is charged for the feed's memory.</param>
internal sealed class Feed(FeedTable table, ReadOnlyMemory<byte> prefix, bool isKey, ulong host)
{
    private const long CheckEveryNs = 1_000_000_000;

    /// <summary>A change is kept for one to two of these intervals.</summary>
    private const long AgeEveryNs = 30_000_000_000;

    private readonly Lock _gate = new();
    private readonly Dictionary<ushort, FeedLog> _logs = [];
    private readonly Dictionary<ulong, IHeldPoll> _held = [];
    private LockQueue? _queue;
    private long _nextCheckNs;
    private long _ageAtNs;
    private bool _isClosed;

    /// <summary>The checks until all queued polls get their news. 0 if they have none.</summary>
    private int _quietChecksLeft;

    /// <summary>Whether the last change has woken a waiter, whose attempt is expected.</summary>
    private bool _isHandingOver;

    public ReadOnlyMemory<byte> Prefix => prefix;

    public bool IsKey => isKey;

    public ulong Host => host;

    /// <summary>When its last poll arrived (ns since boot). The table's lock guards this.</summary>
    public long UsedNs { get; set; }

    /// <summary>When <see cref="Check"/> has work to do (ns since boot).</summary>
    public long NextCheckNs => Volatile.Read(ref _nextCheckNs);

    /// <summary>Returns the log that has all changes after a position, or null.</summary>
    public FeedLog? LogAfter(in FeedPosition position)
    {
        lock (_gate) return _logs.TryGetValue(position.Partition, out var log) && log.Continues(position) ? log : null;
    }

    /// <summary>Keeps a poll until there is news. Returns false if there is news now. The watcher's earlier poll is answered.</summary>
    public bool TryHold(IHeldPoll poll)
    {
        IHeldPoll? earlier;
        var (watcher, positions) = (poll.Request.Watcher, poll.Request.Positions);
        lock (_gate)
        {
            if (poll.Request.IsQueued && positions.Length > 0) Enqueue(poll);
            foreach (var position in positions)
            {
                // A new waiter would find the key absent, and race the woken one. It lists the key after that one's attempt.
                if (poll.Request.IsQueued && position.Feed == 0 && _isHandingOver) continue;
                if (position.IsListing || !_logs.TryGetValue(position.Partition, out var log) || !log.Continues(position)) return false;
                if (log.Published <= position.Index) continue;
                if (!poll.Request.IsQueued || _queue?.First() is null) return false;
                if (_quietChecksLeft == 0) DeferQueuedNews();
            }

            _held.Remove(watcher, out earlier);
            if (positions.Length > 0) _held.Add(watcher, poll);
            _nextCheckNs = Math.Min(_nextCheckNs, poll.DueNs);
        }

        earlier?.Answer();
        return positions.Length > 0;
    }

    /// <summary>
    /// Copies the changes after a position. Returns the index up to which the copy is complete, or null if the log no longer continues there.
    /// </summary>
    /// <param name="through">The index of a pinned view. Null means everything that is published.</param>
    /// <param name="isBehind">Whether more changes wait.</param>
    public ulong? Copy(FeedLog log, in FeedPosition position, ulong? through, ReplyBudget reply, List<KeyChange> copy, out bool isBehind)
    {
        lock (_gate)
        {
            isBehind = false;
            if (!log.Continues(position)) return null;

            // A listing needs only the state at its last page. With every change of a busy key, a slow reader would
            // never get there. A reader that needs the states in between asks for the page at the last possible key.
            var isNet = position.NextKey is { Length: > 0 and < Limits.KeyBytes };
            var reached = log.CopyTo(reply, copy, position.Index, through ?? log.Published, isNet);
            isBehind = reached < (through ?? log.Published);
            return reached;
        }
    }

    /// <summary>Returns the log of a partition, which begins now if there is none. Returns null if there is no memory. Called between two entries.</summary>
    public FeedLog? Attach(Shard shard, PartitionId partition, LogIndex applied)
    {
        lock (_gate)
        {
            if (_logs.TryGetValue(partition.Value, out var log)) return log;
            if (_isClosed || !table.TryTakeLog(host)) return null;
            return _logs[partition.Value] = new FeedLog(this, shard, partition.Value, table.NextKey(), applied.Value);
        }
    }

    /// <summary>Adds a change of the entry that is being applied. Returns whether it is the first since <see cref="Publish"/>.</summary>
    public bool Add(FeedLog log, in KeyChange change)
    {
        lock (_gate)
        {
            if (log.IsClosed) return false;
            var (before, isFirst) = (log.Bytes, !log.HasUnpublished);
            log.Add(change);
            table.Count(log.Bytes - before);
            return isFirst;
        }
    }

    /// <summary>Shows the added changes, and takes the polls that must be answered.</summary>
    public void Publish(FeedLog log, List<IHeldPoll> woken)
    {
        lock (_gate)
        {
            log.Publish();
            foreach (var poll in _held.Values)
                if (!poll.Request.IsQueued || poll.Request.Positions[0].Feed == 0) Take(poll, woken);
            _isHandingOver = false;
            if (_queue?.First() is not { } first) return;
            _isHandingOver = log.EndsWithDeletion;
            DeferQueuedNews();
            if (!_isHandingOver) return;
            _queue.OnWoken(first);
            Take(first, woken);
        }
    }

    /// <summary>Ends a log, because its replica may miss changes from now on. Takes all polls.</summary>
    public void Detach(FeedLog log, List<IHeldPoll> woken)
    {
        lock (_gate)
        {
            if (log.IsClosed) return;
            log.IsClosed = true;
            _logs.Remove(log.Partition);
            Trim(log, 0);
            table.ReturnLog(host);
            _queue?.Clear();
            TakeAll(woken);
        }
    }

    public void TakeAll(List<IHeldPoll> woken)
    {
        lock (_gate)
        {
            woken.AddRange(_held.Values);
            _held.Clear();
        }
    }

    /// <summary>Ends the feed. Returns its logs, which their replicas must forget.</summary>
    public FeedLog[] Close(List<IHeldPoll> woken)
    {
        lock (_gate)
        {
            _isClosed = true;
            FeedLog[] logs = [.. _logs.Values];
            foreach (var log in logs) Detach(log, woken);
            return logs;
        }
    }

    /// <summary>Takes the polls whose wait is over, or whose client has left, and drops old changes.</summary>
    public void Check(long nowNs, List<IHeldPoll> woken)
    {
        lock (_gate)
        {
            _queue?.Sweep(nowNs);
            var wakesQueue = _quietChecksLeft > 0 && --_quietChecksLeft == 0;
            if (wakesQueue) _isHandingOver = false;
            _nextCheckNs = _quietChecksLeft > 0 ? 0 : nowNs + CheckEveryNs;
            foreach (var poll in _held.Values)
            {
                if (poll.DueNs <= nowNs || !poll.IsOpen || (wakesQueue && poll.Request.IsQueued)) Take(poll, woken);
                else _nextCheckNs = Math.Min(_nextCheckNs, poll.DueNs);
            }

            if (nowNs < _ageAtNs) return;
            _ageAtNs = nowNs + AgeEveryNs;
            foreach (var log in _logs.Values)
            {
                var before = log.Bytes;
                log.Age();
                table.Count(log.Bytes - before);
            }
        }
    }

    public void AddSizesTo(List<long> sizes)
    {
        lock (_gate) sizes.AddRange(_logs.Values.Select(log => log.Bytes).Where(bytes => bytes > 0));
    }

    /// <summary>Trims each log to a size.</summary>
    public void TrimTo(long bytes)
    {
        lock (_gate)
            foreach (var log in _logs.Values) Trim(log, bytes);
    }

    /// <summary>Only a primary has a log. Any other node just names the primary, and keeps no places.</summary>
    private void Enqueue(IHeldPoll poll)
    {
        if (_logs.Count > 0) (_queue ??= new LockQueue(_held, table.Memory)).Join(poll);
    }

    /// <summary>The next check may come at once, so only the second shows that a heartbeat has passed.</summary>
    private void DeferQueuedNews() => (_quietChecksLeft, _nextCheckNs) = (2, 0);

    private void Trim(FeedLog log, long bytes)
    {
        var before = log.Bytes;
        log.TrimTo(bytes);
        table.Count(log.Bytes - before);
    }

    private void Take(IHeldPoll poll, List<IHeldPoll> woken)
    {
        _held.Remove(poll.Request.Watcher);
        woken.Add(poll);
    }
}
