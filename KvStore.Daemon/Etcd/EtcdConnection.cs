using KvStore.Daemon.Listeners.Certificates;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Wire;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Daemon.Etcd;

/// <summary>One connection of the etcd listener. With HTTP/2 it has many calls at a time, and each may show another token.</summary>
internal sealed class EtcdConnection : ClientConnection
{
    /// <summary>About the memory of an open stream. The connection's memory is what limits their number.</summary>
    public const int StreamBytes = 16 << 10;

    /// <summary>As many as the listener admits at a time, so backpressure never leaves the listener idle.</summary>
    private const int MaxWaitingWrites = 1 << 10;

    /// <summary>Waiting writes leave this much memory to the backlog, and to the calls in progress.</summary>
    private const long SpareBytes = 8 << 20;

    private int _calls;
    private int _waitingWrites;

    public EtcdConnection(AcceptedConnection accepted)
        : base(accepted)
    {
        Http.Features.Set(this);
        Certificate = accepted.Certificate;
    }

    public ClientCertificate? Certificate { get; }

    public override int Pending => Volatile.Read(ref _calls);

    public override bool NeedsBackpressure => Volatile.Read(ref _waitingWrites) is > 0 and var writes
        && (writes >= MaxWaitingWrites || Memory.CapacityBytes < SpareBytes);

    public OverloadWindow Window { get; } = new();

    /// <summary>Held by the one read or step of a lock that is repeated after a refusal.</summary>
    public SemaphoreSlim RetryTurn { get; } = new(1);

    /// <summary>Watches and keep-alives are requests that never end. Pings find a client that has vanished.</summary>
    public static void Limit(KestrelServerLimits limits)
    {
        (limits.MaxRequestHeadersTotalSize, limits.RequestHeadersTimeout, limits.KeepAliveTimeout) =
            (16 << 10, TimeSpan.FromSeconds(10), TimeSpan.FromHours(1));
        (limits.MaxRequestBodySize, limits.MinRequestBodyDataRate) = (null, null);
        limits.MinResponseDataRate = new MinDataRate(bytesPerSecond: 1 << 10, TimeSpan.FromMilliseconds(Limits.StalledConnectionMs));

        // A client that has reached this limit waits without an error. So it lies above what the memory allows.
        limits.Http2.MaxStreamsPerConnection = 2 * Limits.ConnectionBytes / StreamBytes;
        (limits.Http2.InitialConnectionWindowSize, limits.Http2.InitialStreamWindowSize) = (256 << 10, 128 << 10);
        (limits.Http2.KeepAlivePingDelay, limits.Http2.KeepAlivePingTimeout) = (TimeSpan.FromMinutes(1), TimeSpan.FromSeconds(30));
    }

    /// <summary>Each message checks its token, so there is time for a GOAWAY.</summary>
    public override void OnRevoked() => _ = EvictAsync();

    /// <summary>Returns false if there is no memory for another call.</summary>
    public bool TryBeginCall()
    {
        OnRequest();
        if (!Memory.TryKeep(StreamBytes)) return false;
        Interlocked.Increment(ref _calls);
        return true;
    }

    /// <summary>Counts a write that begins (1) or ends (-1) its wait for admission.</summary>
    public void CountWaitingWrite(int change) => Interlocked.Add(ref _waitingWrites, change);

    public void EndCall()
    {
        Interlocked.Decrement(ref _calls);
        Memory.Forget(StreamBytes);
    }
}
