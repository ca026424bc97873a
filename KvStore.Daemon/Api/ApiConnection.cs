using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Daemon.Api;

/// <summary>One connection of the HTTP API. It has at most one request at a time.</summary>
internal sealed class ApiConnection : ClientConnection, ICaller
{
    /// <summary>Enough for a prefix, a first key and a cursor of the largest size, with every byte percent-encoded.</summary>
    private const int MaxRequestLineBytes = 32 << 10;

    private volatile Phase _phase;
    private (long Bytes, long AtNs) _arrived;
    private StandingQueue _pipeline;
    private (long Bytes, long SinceMs) _sent = (0, Environment.TickCount64);

    public ApiConnection(AcceptedConnection accepted)
        : base(accepted)
    {
        Reservation = new MemoryReservation(Memory);
        Http.Features.Set(this);
    }

    private enum Phase
    {
        Idle,
        Serving,
        Sending,
    }

    public EventLoop Loop => Link.Loop;

    /// <summary>Whether the secret came before the first request, as on the data port.</summary>
    public bool HasFixedLogin { get; init; }

    /// <summary>The memory of the current request.</summary>
    public MemoryReservation Reservation { get; }

    /// <summary>The arrays of the current request.</summary>
    public PooledMemory Pooled { get; } = new();

    /// <summary>Whether the node has refused the current request for overload, and so has counted it.</summary>
    public bool WasRefusedByNode { get; set; }

    /// <summary>The id of the waiter for a lock, for requests that name none. Null since it last got a lock.</summary>
    public ulong? Waiter { get; set; }

    public override int Pending => _phase == Phase.Idle ? 0 : 1;

    /// <summary>Each route limits its body, and <see cref="Tick"/> closes a connection whose client does not read.</summary>
    public static void Limit(KestrelServerLimits limits)
    {
        (limits.MaxRequestLineSize, limits.MaxRequestHeadersTotalSize) = (MaxRequestLineBytes, 16 << 10);
        (limits.RequestHeadersTimeout, limits.KeepAliveTimeout) = (TimeSpan.FromSeconds(10), TimeSpan.FromMinutes(2));
        (limits.MaxRequestBodySize, limits.MinResponseDataRate) = (null, null);
        limits.MinRequestBodyDataRate = new MinDataRate(bytesPerSecond: 4 << 10, gracePeriod: TimeSpan.FromSeconds(10));
    }

    public override void OnRequest()
    {
        _phase = Phase.Serving;
        WasRefusedByNode = false;
        base.OnRequest();
    }

    /// <summary>Whether the pipeline is overloaded, and the current request has waited too long in it.</summary>
    public bool TryShed(long targetNs, long nowNs)
    {
        // All requests within the bytes that had arrived at some time have waited at least since then.
        if (Link.Receiver.BytesConsumed > _arrived.Bytes)
        {
            if (nowNs - _arrived.AtNs <= targetNs) _pipeline.OnDrained();
            _arrived = (Link.Receiver.CountArrived(), nowNs);
        }

        return _pipeline.TryShed(nowNs - _arrived.AtNs, targetNs, nowNs);
    }

    /// <summary>A client that has only closed its sending half still gets its answer, but no poll waits.</summary>
    public bool AwaitsAnswer(bool isPoll) => !Http.IsAborted && !(isPoll && Closing.IsCancellationRequested);

    /// <summary>
    /// Call it after a wait. A request keeps the rights with which it began, and the connections are checked only once
    /// a second.
    /// </summary>
    /// <exception cref="KvException">The token has lost a right, so the connection is closed.</exception>
    public void RequireRights()
    {
        if (Login.Revalidate() && !Login.WasNarrowed) return;
        OnRevoked();
        throw ApiErrors.Closing();
    }

    public void OnSending() => _phase = Phase.Sending;

    public void OnAnswered()
    {
        Reservation.ReleaseAll();
        Pooled.Return();
        _phase = Phase.Idle;
    }

    /// <summary>Completes on the connection's event loop, after the other connections have had their turn.</summary>
    public Task YieldAsync()
    {
        var turn = new Turn();
        Loop.Post(turn);
        return turn.Task;
    }

    public override void Tick()
    {
        base.Tick();
        var nowMs = Environment.TickCount64;
        if (_phase != Phase.Sending || Link.BytesSent != _sent.Bytes) _sent = (Link.BytesSent, nowMs);
        else if (nowMs - _sent.SinceMs > Limits.StalledConnectionMs) Close();
    }

    private sealed class Turn : TaskCompletionSource, IWorkItem
    {
        public void Execute() => SetResult();
    }
}
