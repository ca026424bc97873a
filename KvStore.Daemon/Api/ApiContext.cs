using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Ring;
using KvStore.Daemon.Api.Waits;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api;

/// <summary>What all requests of the HTTP API share of their node. Any thread.</summary>
internal sealed class ApiContext(string name, IListenerHost host, IClock clock, IScheduler scheduler) : IDisposable
{
    /// <summary>An idempotency id outlives its request by this much, which covers the error of <see cref="TimeMs"/>.</summary>
    private const ulong SpareMs = 60_000;

    private readonly byte[] _idPrefix = RandomNumberGenerator.GetBytes(sizeof(ulong));
    private ulong _ids;
    private readonly ClusterTimeCache _time = new(clock, () => host.Introduce().TimeMs);
    private volatile KnownNames _names = new(null, NodeNames.Numbers);

    public string Name => name;

    public IListenerHost Host => host;

    public IClock Clock => clock;

    /// <summary>The thread for work that would delay an event loop. Hosts are queued fairly.</summary>
    public WorkerPool Worker { get; } = new(scheduler, "http", threads: 1);

    public ContendedLocks ContendedLocks { get; } = new();

    public AbandonedLocks AbandonedLocks { get; } = new();

    public MisplacedLeases MisplacedLeases { get; } = new();

    public SharedReads SharedReads { get; } = new();

    /// <summary>The time since boot.</summary>
    public long NowMs => clock.BootTimeNs / 1_000_000;

    public NodeNames Names
    {
        get
        {
            var (topology, known) = (host.Cluster?.Topology, _names);
            if (topology is not null && !ReferenceEquals(topology, known.Topology))
                _names = known = new KnownNames(topology, new NodeNames(topology.Members.Select(member => (member.Id.Value, member.Name))));
            return known.Names;
        }
    }

    /// <summary>The cluster time in milliseconds since the Unix epoch, or 0 if it is unknown.</summary>
    public ulong TimeMs => _time.NowMs;

    /// <summary>Returns an idempotency id, with which the node can send a write again after a failover. Returns none while the time is unknown.</summary>
    public IdempotencyId NextId(TimeSpan timeout)
    {
        if (TimeMs is not (> 0 and var nowMs)) return default;
        Span<byte> unique = stackalloc byte[2 * sizeof(ulong)];
        _idPrefix.CopyTo(unique);
        BinaryPrimitives.WriteUInt64BigEndian(unique[sizeof(ulong)..], Interlocked.Increment(ref _ids));
        return IdempotencyId.Of(nowMs + (ulong)timeout.TotalMilliseconds + SpareMs, unique);
    }

    public void Dispose()
    {
        AbandonedLocks.Close();
        SharedReads.Dispose();
        Worker.Dispose();
    }

    private sealed record KnownNames(Topology? Topology, NodeNames Names);
}
