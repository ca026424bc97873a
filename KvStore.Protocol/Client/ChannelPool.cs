using System.Collections.Concurrent;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>A client's channels by address, and the timer that drives their deadlines and pings.</summary>
internal sealed class ChannelPool : IDisposable
{
    private const int TickMs = 20;
    private readonly ConcurrentDictionary<string, NodeChannel> _channels = new(StringComparer.Ordinal);
    private readonly KvClientOptions _options;
    private readonly Timer _timer;
    private int _ticking;

    /// <summary>The local socket channels by member address. The dictionary is replaced as a whole.</summary>
    private volatile Dictionary<string, NodeChannel> _localSockets = [];

    public ChannelPool(KvClientOptions options)
    {
        _options = options;
        _pass = new Pass(options.Credentials);
        _timer = new Timer(static state => ((ChannelPool)state!).Tick(), this, TickMs, TickMs);
    }

    /// <summary>The source of the client's idempotency ids.</summary>
    public WriteIds Ids { get; } = new(TimeProvider.System);

    public Credentials? Credentials => _pass.Credentials;

    private readonly Pass _pass;

    public bool HasOpenConnection => _channels.Values.Any(channel => channel.HasOpenConnection);

    /// <summary>Called on every tick with the newest topology version that any node has announced.</summary>
    public Action<ulong>? TopologySeen { get; set; }

    public NodeChannel Get(string address) => _localSockets.GetValueOrDefault(address)
        ?? _channels.GetOrAdd(address, static (key, pool) => new NodeChannel(key, pool._options, pool.Ids, pool._pass), this);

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

    public void Dispose()
    {
        _timer.Dispose();
        foreach (var channel in _channels.Values) channel.Dispose();
    }

    private void Tick()
    {
        if (Interlocked.Exchange(ref _ticking, 1) != 0) return;
        var nowMs = Deadline.NowMs;
        var topologyVersion = 0UL;
        foreach (var (_, channel) in _channels) topologyVersion = Math.Max(topologyVersion, channel.Tick(nowMs));
        TopologySeen?.Invoke(topologyVersion);
        Volatile.Write(ref _ticking, 0);
    }
}
