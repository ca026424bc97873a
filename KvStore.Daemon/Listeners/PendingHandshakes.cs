using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The connections that have not said yet who they are. When there are too many, silent ones go first, and then the newest. The oldest of the others
/// are nearly done: if they went, a host that opens many at once would push out its own with each retry. One thread at a time.
/// </summary>
/// <typeparam name="T">A connection.</typeparam>
internal sealed class PendingHandshakes<T>
    where T : class
{
    /// <summary>When there are more, some of the host with the most have to go. So others still get in, whatever that host does.</summary>
    public const int Most = 512;

    public const int MaxOfHost = Most / 2;

    /// <summary>So many go at a time, because it takes a while to find them.</summary>
    private const int GoingTogether = 64;

    private const long SilentMs = 1_000;

    private readonly Dictionary<T, Guest> _guests = [];

    /// <summary>Of each host, the oldest first.</summary>
    private readonly Dictionary<ulong, List<Guest>> _hosts = [];

    public int Count => _guests.Count;

    public IEnumerable<T> All => _guests.Keys;

    /// <summary>Whether a host has as many as it may.</summary>
    public bool IsFullFor(ulong host) => _hosts.TryGetValue(host, out var own) && own.Count >= MaxOfHost;

    /// <summary>Takes out the connections of a host that are older than a second, and have not begun TLS. The caller closes them.</summary>
    public List<T> TakeSilent(ulong host, long nowMs) => Take(_hosts.GetValueOrDefault(host, []).Where(guest => guest.IsSilent(nowMs)));

    /// <summary>Returns those that have to go for it. The caller closes them.</summary>
    public List<T> Enter(T connection, ulong host, long nowMs)
    {
        var going = Count < Most ? [] : Take(_hosts.Values.MaxBy(own => (own.Count, -own[0].SinceMs))!
            .OrderByDescending(guest => (guest.IsSilent(nowMs), guest.SinceMs)).Take(GoingTogether));
        var entered = _guests[connection] = new Guest(connection, host, nowMs);
        if (!_hosts.TryAdd(host, [entered])) _hosts[host].Add(entered);
        return going;
    }

    /// <summary>From now on it does not count as silent, because it may be waiting for this node.</summary>
    public void BeginTls(T connection)
    {
        if (_guests.TryGetValue(connection, out var guest)) guest.SpeaksTls = true;
    }

    /// <summary>The connection inside TLS takes the place of the one below, and gets its own time for the Hello. False if the one below had to go.</summary>
    public bool Replace(T below, T secured, long nowMs)
    {
        if (!_guests.Remove(below, out var guest)) return false;
        (guest.Connection, guest.DeadlineMs) = (secured, nowMs + Limits.HandshakeTimeoutMs);
        _guests.Add(secured, guest);
        return true;
    }

    public void Leave(T connection)
    {
        if (!_guests.Remove(connection, out var guest)) return;
        _hosts[guest.Host].Remove(guest);
        if (_hosts[guest.Host].Count == 0) _hosts.Remove(guest.Host);
    }

    /// <summary>Those whose time is over.</summary>
    public IEnumerable<T> Late(long nowMs) => _guests.Values.Where(guest => nowMs > guest.DeadlineMs).Select(guest => guest.Connection);

    private List<T> Take(IEnumerable<Guest> guests)
    {
        List<T> taken = [.. guests.Select(guest => guest.Connection)];
        taken.ForEach(Leave);
        return taken;
    }

    private sealed class Guest(T connection, ulong host, long sinceMs)
    {
        public T Connection { get; set; } = connection;

        public ulong Host => host;

        public long SinceMs { get; } = sinceMs;

        public long DeadlineMs { get; set; } = sinceMs + Limits.HandshakeTimeoutMs;

        public bool SpeaksTls { get; set; }

        public bool IsSilent(long nowMs) => !SpeaksTls && nowMs - SinceMs > SilentMs;
    }
}
