using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>The feeds of a node, and the limits of their memory. Any thread. Its lock comes before that of a feed.</summary>
/// <param name="secret">The keys of the logs' tickets come from it, so no client may know it.</param>
internal sealed class FeedTable(NodeContext context, ulong secret)
{
    /// <summary>A feed ends after this time without a poll.</summary>
    private const long IdleNs = 60_000_000_000;

    // The memory of an empty feed, and of each of its logs.
    private const int FeedOverhead = 600;
    private const int LogOverhead = 150;

    /// <summary>The thread that wakes so many polls answers them itself. More would delay its other work, so they go to a worker.</summary>
    private const int PollsAtOnce = 32;

    private readonly Lock _gate = new();
    private readonly Dictionary<ReadOnlyMemory<byte>, Feed> _prefixes = new(KeyComparer.Instance);
    private readonly Dictionary<ReadOnlyMemory<byte>, Feed> _keys = new(KeyComparer.Instance);
    private ulong _lastKey = secret;

    /// <summary>How far the cluster time was ahead of the time since boot, at the last tick.</summary>
    private long? _offsetMs;

    private long _wakeAllAtNs = long.MaxValue;

    /// <summary>The memory of feeds and polls, without the changes.</summary>
    public FairShares Memory { get; } = new(context.Options.WatchBytes);

    /// <summary>Returns the feed of a prefix or key. Returns null if there is none yet, and the host has used up its memory.</summary>
    public Feed? Open(ReadOnlyMemory<byte> prefix, bool isKey, ulong host)
    {
        lock (_gate)
        {
            var feeds = isKey ? _keys : _prefixes;
            if (!feeds.TryGetValue(prefix, out var feed))
            {
                if (!Memory.TryTake(host, FeedOverhead + prefix.Length)) return null;
                feeds.Add(prefix, feed = new Feed(this, prefix, isKey, host));
                Interlocked.Increment(ref context.Counters.Feeds);
            }

            feed.UsedNs = context.NowNs;
            return feed;
        }
    }

    /// <summary>Each log has a key of its own.</summary>
    public ulong NextKey() => Interlocked.Increment(ref _lastKey);

    public bool TryTakeLog(ulong host) => Memory.TryTake(host, LogOverhead);

    public void ReturnLog(ulong host) => Memory.Return(host, LogOverhead);

    /// <summary>Counts changes that were added or dropped.</summary>
    public void Count(long bytes) => Interlocked.Add(ref context.Counters.FeedBytes, bytes);

    /// <summary>If the changes exceed their limit, trims the largest logs to one size that frees a quarter of it. Smaller logs lose nothing.</summary>
    public void TrimIfFull()
    {
        if (Volatile.Read(ref context.Counters.FeedBytes) <= context.Options.FeedBytes) return;
        lock (_gate)
        {
            var sizes = new List<long>();
            foreach (var feed in _prefixes.Values.Concat(_keys.Values)) feed.AddSizesTo(sizes);
            sizes.Sort();
            var left = context.Options.FeedBytes * 3 / 4;
            var small = 0;
            while (small < sizes.Count && sizes[small] * (sizes.Count - small) <= left) left -= sizes[small++];
            if (small == sizes.Count) return;
            foreach (var feed in _prefixes.Values.Concat(_keys.Values)) feed.TrimTo(left / (sizes.Count - small));
        }
    }

    /// <summary>Answers polls whose wait is over, and ends idle feeds.</summary>
    public void Tick()
    {
        var wakesAll = TakeClockJump();
        if (Volatile.Read(ref context.Counters.Feeds) == 0) return;
        var woken = new List<IHeldPoll>();
        lock (_gate)
        {
            if (wakesAll)
                foreach (var feed in _prefixes.Values.Concat(_keys.Values)) feed.TakeAll(woken);
            Check(_prefixes, woken);
            Check(_keys, woken);
        }

        Answer(woken);
    }

    /// <summary>Answers polls that were taken from their feeds. The caller holds no lock.</summary>
    public void Answer(List<IHeldPoll> woken)
    {
        if (woken.Count <= PollsAtOnce) AnswerNow(woken);
        else if (!context.LongWork.TryPost(default(ClientAddress), 0, () => AnswerNow(woken))) context.Scheduler.Post(new WorkItem(() => AnswerNow(woken)));
    }

    /// <summary>Replies on one connection leave together, but the first do not wait for the last.</summary>
    private static void AnswerNow(List<IHeldPoll> woken)
    {
        for (var start = 0; start < woken.Count; start += PollsAtOnce)
        {
            FlushScope.Enter();
            for (var i = start; i < Math.Min(woken.Count, start + PollsAtOnce); i++) woken[i].Answer();
            FlushScope.Leave();
        }
    }

    /// <summary>
    /// A watcher times its poll by its next expiry, so it must learn when the clocks have jumped ahead. This returns true
    /// a second later, when the polls that were in flight have arrived.
    /// </summary>
    private bool TakeClockJump()
    {
        var nowNs = context.NowNs;
        var isDue = nowNs >= _wakeAllAtNs;
        if (isDue) _wakeAllAtNs = long.MaxValue;
        var offsetMs = context.Clock.WallMs - (nowNs / 1_000_000);
        if (offsetMs - _offsetMs > ClockJump.ToleranceMs) _wakeAllAtNs = nowNs + NodeServices.SecondNs;
        _offsetMs = offsetMs;
        return isDue;
    }

    private void Check(Dictionary<ReadOnlyMemory<byte>, Feed> feeds, List<IHeldPoll> woken)
    {
        var nowNs = context.NowNs;
        foreach (var feed in feeds.Values)
        {
            if (feed.NextCheckNs > nowNs) continue;
            feed.Check(nowNs, woken);
            if (nowNs - feed.UsedNs < IdleNs) continue;
            feeds.Remove(feed.Prefix);
            foreach (var log in feed.Close(woken)) log.Shard.Post(ShardEvent.ForReplica(new PartitionId(log.Partition), replica => replica.Feeds.Forget(log)));
            Memory.Return(feed.Host, FeedOverhead + feed.Prefix.Length);
            Interlocked.Decrement(ref context.Counters.Feeds);
        }
    }
}
