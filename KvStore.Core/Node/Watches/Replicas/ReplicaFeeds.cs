using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>Passes what the entries of one replica do to the feeds of their keys. Only the shard uses this.</summary>
/// <remarks>
/// The WAL cannot serve as a feed: all partitions share its size, a copied replica has none, and an entry does not say whether its condition failed, its id
/// was a repeat, or its merge lost.
/// </remarks>
internal sealed class ReplicaFeeds(Shard shard, PartitionStore store) : IChangeListener
{
    private readonly Dictionary<ReadOnlyMemory<byte>, FeedLog> _keys = new(KeyComparer.Instance);
    private readonly Dictionary<ReadOnlyMemory<byte>, FeedLog> _prefixes = new(KeyComparer.Instance);

    /// <summary>How many prefixes have each length. A key costs one lookup for each length.</summary>
    private readonly Dictionary<int, int> _lengths = [];

    private readonly List<FeedLog> _unpublished = [];

    /// <summary>Null if the partition is not watched here.</summary>
    public IChangeListener? Listener => _keys.Count + _prefixes.Count == 0 ? null : this;

    /// <summary>Makes sure that a feed gets all changes from now on. Returns null if there is no memory for that.</summary>
    public FeedLog? Attach(Feed feed)
    {
        if (feed.Attach(shard, store.Id, store.Applied.Index) is not { } log) return null;
        if (!feed.IsKey && !_prefixes.ContainsKey(feed.Prefix)) _lengths[feed.Prefix.Length] = _lengths.GetValueOrDefault(feed.Prefix.Length) + 1;
        return LogsOf(feed)[feed.Prefix] = log;
    }

    /// <summary>Forgets the log of a feed that has ended. A new feed of the same prefix may have taken its place.</summary>
    public void Forget(FeedLog log)
    {
        var feed = log.Feed;
        if (LogsOf(feed).GetValueOrDefault(feed.Prefix) != log) return;
        LogsOf(feed).Remove(feed.Prefix);
        if (!feed.IsKey && --_lengths[feed.Prefix.Length] == 0) _lengths.Remove(feed.Prefix.Length);
    }

    public void OnChange(ChangeKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        KeyChange? change = null;
        if (_keys.Count > 0 && _keys.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var log))
            Add(log, change = ChangeOf(kind, key, value, info));
        foreach (var length in _lengths.Keys)
        {
            if (length <= key.Length && _prefixes.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key[..length], out log))
                Add(log, change ??= ChangeOf(kind, key, value, info));
        }
    }

    /// <summary>Wakes the watchers of the entries that were applied in this slice.</summary>
    public void Publish()
    {
        if (_unpublished.Count == 0) return;
        var woken = new List<IHeldPoll>();
        foreach (var log in _unpublished) log.Feed.Publish(log, woken);
        _unpublished.Clear();
        shard.Feeds.Answer(woken);
        shard.Feeds.TrimIfFull();
    }

    /// <summary>Ends all logs, because the replica no longer leads, or a snapshot replaces its state. Their watchers ask again.</summary>
    public void CloseAll()
    {
        if (Listener is null) return;
        var woken = new List<IHeldPoll>();
        foreach (var log in _keys.Values.Concat(_prefixes.Values)) log.Feed.Detach(log, woken);
        _keys.Clear();
        _prefixes.Clear();
        _lengths.Clear();
        _unpublished.Clear();
        shard.Feeds.Answer(woken);
    }

    /// <summary>Copies a record into one array, which all its feeds share.</summary>
    public static KeyChange ChangeOf(ChangeKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        ReadOnlyMemory<byte> bytes = (byte[])[.. key, .. value];
        var expiresAtMs = info.ExpiresAtMs == 0 ? null : (ulong?)info.ExpiresAtMs;
        return new KeyChange(kind, new ScanRecord(bytes[..key.Length], bytes[key.Length..], info.Revision.ToWire(), expiresAtMs) { Lease = info.Lease });
    }

    private Dictionary<ReadOnlyMemory<byte>, FeedLog> LogsOf(Feed feed) => feed.IsKey ? _keys : _prefixes;

    private void Add(FeedLog log, KeyChange? change)
    {
        if (log.Feed.Add(log, change!.Value)) _unpublished.Add(log);
    }
}
