using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Protocol.Links;

/// <summary>
/// Resolves host names, and keeps the last answer for each. Every use asks the system again. The last answer serves only while the name server is slow or
/// does not answer (as in RFC 8767).
/// </summary>
internal sealed class DnsCache
{
    private readonly ConcurrentDictionary<string, Entry> _entries = new(StringComparer.OrdinalIgnoreCase);
    private readonly Func<string, IPAddress[]> _lookUp;

    /// <param name="lookUp">Blocks until the name server has answered.</param>
    internal DnsCache(Func<string, IPAddress[]> lookUp) => _lookUp = lookUp;

    public static DnsCache Shared { get; } = new(Dns.GetHostAddresses);

    /// <summary>A lookup that takes longer is slow.</summary>
    internal TimeSpan SlowAfter { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// Returns the addresses of a host, in the order in which to try them. Without an earlier answer, this waits as long as the system's resolver does.
    /// </summary>
    /// <param name="host">A name or an IP address.</param>
    /// <exception cref="SocketException">The name does not exist, or no name server has ever answered.</exception>
    public Task<IReadOnlyList<IPAddress>> ResolveAsync(string host, CancellationToken cancellation) =>
        ResolveAsync(host, hasOwnThreads: false, cancellation);

    internal async Task<IReadOnlyList<IPAddress>> ResolveAsync(string host, bool hasOwnThreads, CancellationToken cancellation)
    {
        if (IPAddress.TryParse(host, out var literal)) return [literal];
        var entry = _entries.GetOrAdd(host, static _ => new Entry());
        Task lookup;
        lock (entry)
        {
            if (entry.Lookup.IsCompleted)
            {
                entry.StartedAt = Stopwatch.GetTimestamp();

                // The resolver blocks for seconds if a name server is down. On the thread pool, that would delay timers and new connections.
                entry.Lookup = Task.Factory.StartNew(
                    () => LookUp(host, entry), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }

            lookup = entry.Lookup;
        }

        var timeout = entry.Addresses.Length > 0 ? SlowAfter : Timeout.InfiniteTimeSpan;
        var waiting = hasOwnThreads
            ? OwnThreads.RunBlocking(() => lookup.Wait(timeout, cancellation))
            : lookup.WaitAsync(timeout, cancellation);
        await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        lock (entry) return entry.Addresses.Length > 0 ? Order(entry.Addresses, entry.Preferred) : throw new SocketException((int)entry.Error);
    }

    /// <summary>Describes what is wrong with the lookups of the name in an address. Empty if nothing is.</summary>
    /// <param name="address">"host:port".</param>
    public string ProblemOf(string address)
    {
        if (!HostPort.TryParse(address, out var parsed) || !_entries.TryGetValue(parsed.Host, out var entry)) return "";
        lock (entry)
        {
            if (entry.Error != SocketError.Success) return $"the DNS lookup of {parsed.Host} fails: {new SocketException((int)entry.Error).Message}";
            var isSlow = entry.WasSlow || (!entry.Lookup.IsCompleted && Stopwatch.GetElapsedTime(entry.StartedAt) > SlowAfter);
            return isSlow ? $"the DNS lookup of {parsed.Host} is slow: check the name servers in /etc/resolv.conf" : "";
        }
    }

    /// <summary>The next connection to the host tries this address first, as long as the name has it.</summary>
    internal void Prefer(string host, IPAddress address)
    {
        if (_entries.TryGetValue(host, out var entry)) entry.Preferred = address;
    }

    /// <summary>IPv4 and IPv6 alternate, so that a family without a route costs one attempt only (RFC 8305, section 4).</summary>
    private static IPAddress[] Order(IPAddress[] addresses, IPAddress? preferred) =>
    [
        .. addresses.Distinct().OrderBy(address => !address.Equals(preferred)).GroupBy(address => address.AddressFamily)
            .SelectMany(family => family.Index()).OrderBy(ranked => ranked.Index).Select(ranked => ranked.Item),
    ];

    private void LookUp(string host, Entry entry)
    {
        IPAddress[] addresses = [];
        SocketError error;
        try
        {
            addresses = _lookUp(host);
            error = addresses.Length > 0 ? SocketError.Success : SocketError.NoData;
        }
        catch (Exception failure) when (failure is SocketException or ArgumentException)
        {
            error = (failure as SocketException)?.SocketErrorCode ?? SocketError.HostNotFound;
        }

        lock (entry)
        {
            (entry.Error, entry.WasSlow) = (error, Stopwatch.GetElapsedTime(entry.StartedAt) > SlowAfter);
            if (error is SocketError.Success or SocketError.HostNotFound or SocketError.NoData) entry.Addresses = addresses;
        }
    }

    private sealed class Entry
    {
        /// <summary>The newest lookup, which concurrent callers share.</summary>
        public Task Lookup { get; set; } = Task.CompletedTask;

        public long StartedAt { get; set; }

        /// <summary>The last answer of a name server.</summary>
        public IPAddress[] Addresses { get; set; } = [];

        public IPAddress? Preferred { get; set; }

        /// <summary>The result of the last completed lookup.</summary>
        public SocketError Error { get; set; }

        public bool WasSlow { get; set; }
    }
}
