using System.Collections.Concurrent;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>A client's channels by address, and the timer that drives their deadlines and pings.</summary>
internal sealed class ChannelPool : IDisposable
{
    private const int StaleTopologyTickMs = 250;

    private readonly ConcurrentDictionary<string, NodeChannel> _channels = new(StringComparer.Ordinal);
    private readonly KvClientOptions _options;
    private readonly TickTimer _timer;

    /// <summary>The local socket channels by member address. The dictionary is replaced as a whole.</summary>
    private volatile Dictionary<string, NodeChannel> _localSockets = [];

    /// <param name="sibling">A pool whose credentials this one shares.</param>
    public ChannelPool(KvClientOptions options, ChannelPool? sibling = null)
    {
        _options = options;
        _pass = sibling?._pass ?? new Pass(options);
        _timer = new TickTimer(Tick, options.Timers, static () => Deadline.NowMs);
    }

    /// <summary>The source of the client's idempotency ids.</summary>
    public WriteIds Ids { get; } = new(TimeProvider.System);

    public Credentials? Credentials => _pass.Credentials;

    private readonly Pass _pass;

    public bool HasOpenConnection => _channels.Values.Any(channel => channel.HasOpenConnection);

    /// <summary>Called on every tick with the newest topology version that any node has announced. Returns true to be called again soon.</summary>
    public Func<ulong, bool>? TopologySeen { get; set; }

    public NodeChannel Get(string address) => _localSockets.GetValueOrDefault(address)
        ?? _channels.GetOrAdd(address, static (key, pool) => new NodeChannel(key, pool._options, pool.Ids, pool._pass, pool._timer), this);

    /// <summary>
    /// From now on, a member that has answered at a local socket is reached there instead of at its address. Behind NAT, a host may not reach its own address.
    /// </summary>
    public void PreferLocalSockets(TopologyReply topology)
    {
        Dictionary<string, NodeChannel> local = [];
        foreach (var channel in _channels.Values.Where(channel => NodeAddress.IsPath(channel.Address) && channel.Ack?.ClusterId == topology.ClusterId))
        {
            foreach (var member in topology.Members.Where(member => member.Node == channel.Ack!.Node && member.State != MemberState.Vacant))
                local[member.Address] = channel;
        }

        _localSockets = local;
    }

    /// <summary>Ends the backoff of all channels, unless one has a connection.</summary>
    public void EndBackoffIfDisconnected()
    {
        if (HasOpenConnection) return;
        foreach (var (_, channel) in _channels) channel.EndBackoff();
    }

    public void Dispose()
    {
        _timer.Dispose();
        foreach (var channel in _channels.Values) channel.Dispose();
    }

    private long Tick(long nowMs)
    {
        var (dueMs, topologyVersion) = (TickTimer.Never, 0UL);
        foreach (var (_, channel) in _channels) dueMs = Math.Min(dueMs, channel.Tick(nowMs, ref topologyVersion));
        return TopologySeen?.Invoke(topologyVersion) == true ? Math.Min(dueMs, nowMs + StaleTopologyTickMs) : dueMs;
    }
}
