using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The connections that are not authenticated yet. When there are too many, the host with the most loses its silent
/// ones, and then its newest: if it lost the oldest, it would push out its own with each retry. If all hosts have few,
/// the least advanced connections go. It is not thread-safe.
/// </summary>
/// <typeparam name="T">A connection.</typeparam>
internal sealed class PendingHandshakes<T>
    where T : class
{
    /// <summary>Beyond this, connections of the host with the most are evicted. So that host cannot lock others out.</summary>
    public const int Max = 512;

    public const int MaxOfHost = Max / 2;

    /// <summary>This many are evicted at a time, because choosing them is slow.</summary>
    private const int EvictionBatch = 64;

    private const long SilentMs = 1_000;

    /// <summary>A client gives up after 2 s. A shorter limit would refuse clients that this node can serve.</summary>
    private const long LongWaitMs = 1_000;

    /// <summary>Fewer handshakes are no congestion, however long they wait.</summary>
    private const int MinCongestion = 32;

    /// <summary>A host with more connections than this is no part of a crowd.</summary>
    private const int Few = 8;

    /// <summary>The connections that wait for the first step of their TLS handshake, the oldest first.</summary>
    private readonly LinkedList<Entry> _queued = [];

    private readonly Dictionary<T, Entry> _entries = [];

    /// <summary>Each host's connections, the oldest first.</summary>
    private readonly Dictionary<ulong, List<Entry>> _hosts = [];

    public int Count => _entries.Count;

    public IEnumerable<T> All => _entries.Keys;

    /// <summary>What <see cref="KeepIdle"/> was given for each idle connection.</summary>
    public IEnumerable<T> Idle => _entries.Values.Select(entry => entry.Graceful).OfType<T>();

    /// <summary>Whether a host has reached its limit.</summary>
    public bool IsFullFor(ulong host) => RoomFor(host) <= 0;

    public int RoomFor(ulong host) => MaxOfHost - (_hosts.GetValueOrDefault(host)?.Count ?? 0);

    public bool HasSilent(ulong host, long nowMs) => _hosts.TryGetValue(host, out var own) && own.Exists(entry => entry.IsSilent(nowMs));

    /// <summary>
    /// Removes and returns a host's connections that are older than a second and are idle or without TLS. The caller
    /// closes them.
    /// </summary>
    public List<T> TakeSilent(ulong host, long nowMs) =>
        Take(_hosts.GetValueOrDefault(host, []).Where(entry => entry.IsSilent(nowMs)), nowMs);

    /// <summary>
    /// Whether a host's new connection would wait for its first step in vain, or push out one that has waited. That is
    /// not so if another host has many more, because hosts take turns.
    /// </summary>
    public bool IsCongestedFor(ulong host, long nowMs) =>
        (_queued.Count >= Max / 2 || (_queued.Count >= MinCongestion && nowMs - _queued.First().SinceMs > LongWaitMs))
        && _hosts.Values.Max(own => own.Count) <= MaxOfHost - RoomFor(host) + Few;

    /// <summary>The ClientHello has arrived, and waits for this node.</summary>
    public void OnQueued(T connection)
    {
        if (_entries.TryGetValue(connection, out var entry)) entry.Place ??= _queued.AddLast(entry);
    }

    /// <summary>This node computes the first step of the handshake.</summary>
    public void OnServed(T connection, long nowMs)
    {
        if (!_entries.TryGetValue(connection, out var entry)) return;
        Dequeue(entry);
        entry.ServedMs = nowMs;
    }

    /// <summary>Adds a connection, and returns those that are evicted for it. The caller closes them.</summary>
    public List<T> Enter(T connection, ulong host, long nowMs, bool isMember = false)
    {
        var evicted = Count < Max ? [] : Take(VictimsAt(nowMs).Take(EvictionBatch), nowMs);
        var entered = _entries[connection] = new Entry(connection, host, nowMs) { IsMember = isMember };
        if (!_hosts.TryAdd(host, [entered])) _hosts[host].Add(entered);
        return evicted;
    }

    /// <summary>From now on the connection does not count as silent, because it may be waiting for this node.</summary>
    public void BeginTls(T connection)
    {
        if (_entries.TryGetValue(connection, out var entry)) entry.SpeaksTls = true;
    }

    /// <summary>Replaces a connection by the encrypted one on top of it, which gets a new timeout for its Hello. False if the plain one was evicted.</summary>
    public bool Replace(T plain, T secured, long nowMs)
    {
        if (!_entries.Remove(plain, out var entry)) return false;
        (entry.Connection, entry.DeadlineMs) = (secured, nowMs + Limits.HandshakeTimeoutMs);
        _entries.Add(secured, entry);
        return true;
    }

    /// <summary>Lifts the timeout of a connection. In return, it is the first to be evicted.</summary>
    /// <param name="graceful">Is returned in its place then.</param>
    public void KeepIdle(T connection, T graceful)
    {
        if (!_entries.TryGetValue(connection, out var entry)) return;
        entry.Graceful = graceful;
        entry.DeadlineMs = long.MaxValue;
    }

    /// <summary>Returns its host, or null if it has left before.</summary>
    public ulong? Leave(T connection)
    {
        if (!_entries.Remove(connection, out var entry)) return null;
        Dequeue(entry);
        _hosts[entry.Host].Remove(entry);
        if (_hosts[entry.Host].Count == 0) _hosts.Remove(entry.Host);
        return entry.Host;
    }

    /// <summary>The connections whose handshake has timed out.</summary>
    public IEnumerable<T> Late(long nowMs) => _entries.Values.Where(entry => nowMs > entry.DeadlineMs).Select(entry => entry.Connection);

    private IEnumerable<Entry> VictimsAt(long nowMs)
    {
        var idle = _entries.Values.Where(entry => entry.IsIdle(nowMs)).ToList();
        if (idle.Count > 0) return idle.OrderByDescending(entry => _hosts[entry.Host].Count);
        var most = _hosts.Values.MaxBy(own => (own.Count, -own[0].SinceMs))!;
        if (most.Count > Few) return most.OrderByDescending(entry => (entry.IsSilent(nowMs), entry.SinceMs));

        // In a crowd of hosts, those go for which this node has done least. A member's connection may be a peer's.
        return _entries.Values.GroupBy(entry => (entry.IsMember, entry.StageAt(nowMs))).MinBy(group => group.Key)!
            .OrderBy(entry => entry.Place is null ? entry.SinceMs : -entry.SinceMs);
    }

    private void Dequeue(Entry entry)
    {
        if (entry.Place is { } place) _queued.Remove(place);
        entry.Place = null;
    }

    /// <summary>A graceful close may take a second. New connections get none, so a flood cannot pile them up.</summary>
    private List<T> Take(IEnumerable<Entry> entries, long nowMs)
    {
        var taken = entries.ToList();
        taken.ForEach(entry => Leave(entry.Connection));
        return taken.ConvertAll(entry => entry.IsIdle(nowMs) ? entry.Graceful! : entry.Connection);
    }

    private enum Stage
    {
        Stalled,
        Unread,
        Queued,
        Served,
    }

    private sealed class Entry(T connection, ulong host, long sinceMs)
    {
        public T Connection { get; set; } = connection;

        public ulong Host => host;

        public long SinceMs { get; } = sinceMs;

        public long DeadlineMs { get; set; } = sinceMs + Limits.HandshakeTimeoutMs;

        public bool SpeaksTls { get; set; }

        public T? Graceful { get; set; }

        public bool IsMember { get; init; }

        public LinkedListNode<Entry>? Place { get; set; }

        public long? ServedMs { get; set; }

        public Stage StageAt(long nowMs) => Place is not null ? Stage.Queued
            : nowMs - (ServedMs ?? SinceMs) > SilentMs ? Stage.Stalled
            : ServedMs is null ? Stage.Unread
            : Stage.Served;

        public bool IsSilent(long nowMs) => (!SpeaksTls || Graceful is not null) && nowMs - SinceMs > SilentMs;

        public bool IsIdle(long nowMs) => Graceful is not null && IsSilent(nowMs);
    }
}
