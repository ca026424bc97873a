using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api;

/// <summary>One connection of the HTTP API: its login, its connection slot and its memory. It has at most one request at a time.</summary>
internal sealed class ApiConnection : IClientConnection, IDisposable
{
    /// <summary>The time that an evicted client has to get its last response.</summary>
    private static readonly TimeSpan s_evictionTimeout = TimeSpan.FromSeconds(1);

    private readonly LoopLink _link;
    private readonly ConnectionLimits _limits;

    /// <summary>It has no timer, and so needs no disposal, which would race with <see cref="Tick"/>.</summary>
    private readonly CancellationTokenSource _closing = new();
    private volatile Phase _phase;
    private long _requestBytes;
    private long _lastRequestMs = Environment.TickCount64;
    private (long Bytes, long SinceMs) _sent = (0, Environment.TickCount64);

    /// <param name="link">The link below TLS.</param>
    public ApiConnection(LoopLink link, HttpConnection http, IPEndPoint remote, bool isEncrypted, ConnectionLimits limits)
    {
        (_link, Http, _limits, Address, Origin) = (link, http, limits, ClientAddress.Of(remote), remote.Address.ToString());
        (IsLoopback, IsEncrypted) = (IPAddress.IsLoopback(remote.Address), isEncrypted);
        Memory = new ClientMemory.Account(limits.Memory, Address.Host);
        http.Features.Set(this);
    }

    private enum Phase
    {
        Idle,
        Serving,
        Sending,
    }

    public HttpConnection Http { get; }

    public ClientAddress Address { get; }

    /// <summary>The client's host, for the log.</summary>
    public string Origin { get; }

    public bool IsLoopback { get; }

    public bool IsEncrypted { get; }

    public ClientMemory.Account Memory { get; }

    public EventLoop Loop => _link.Loop;

    /// <summary>That of the last authenticated request. It is set while the connection has a slot.</summary>
    public Login Login { get; private set; } = null!;

    /// <summary>The Authorization field from which <see cref="Login"/> was made.</summary>
    public string? Authorization { get; private set; }

    public bool HasSlot { get; private set; }

    /// <summary>Is cancelled when requests must stop waiting: the client has left, or the node ends the connection.</summary>
    public CancellationToken Closing => _closing.Token;

    /// <summary>Whether the client has closed its sending half, or the connection is broken.</summary>
    public bool HasEnded => _link.HasEnded;

    public ulong Host => Address.Host;

    public int Pending => _phase == Phase.Idle ? 0 : 1;

    public long SilentMs => Environment.TickCount64 - Volatile.Read(ref _lastRequestMs);

    /// <summary>Takes a login, and with the first one a connection slot. Returns false if there is no slot.</summary>
    public bool TryAdmit(Login login, string? authorization)
    {
        (Login, Authorization) = (login, authorization);
        if (HasSlot || !_limits.TryTakeSlot(Host)) return HasSlot;
        HasSlot = true;
        _limits.Add(this);
        _limits.Handshakes.End(_link);
        return true;
    }

    public void OnRequest()
    {
        _phase = Phase.Serving;
        Volatile.Write(ref _lastRequestMs, Environment.TickCount64);
    }

    public void OnSending() => _phase = Phase.Sending;

    public void OnAnswered()
    {
        Release();
        _phase = Phase.Idle;
    }

    /// <summary>Reserves memory for the current request, until <see cref="Release"/>. Any thread.</summary>
    public bool TryReserve(long bytes)
    {
        if (!Memory.TryKeep(bytes)) return false;
        Interlocked.Add(ref _requestBytes, bytes);
        return true;
    }

    public void Release() => Memory.Forget(Interlocked.Exchange(ref _requestBytes, 0));

    /// <summary>Completes on the connection's event loop, after the other connections have had their turn.</summary>
    public Task YieldAsync()
    {
        var turn = new Turn();
        Loop.Post(turn);
        return turn.Task;
    }

    public void Tick()
    {
        if (HasEnded) _ = _closing.CancelAsync();
        var nowMs = Environment.TickCount64;
        if (_phase != Phase.Sending || _link.BytesSent != _sent.Bytes) _sent = (_link.BytesSent, nowMs);
        else if (nowMs - _sent.SinceMs > Limits.StalledConnectionMs) Close();
    }

    public async Task DrainAsync()
    {
        _ = _closing.CancelAsync();
        Http.CloseWhenIdle();
        await Http.Ended;
    }

    public async Task EvictAsync()
    {
        await DrainAsync().WaitAsync(s_evictionTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Close();
    }

    public void Close()
    {
        _ = _closing.CancelAsync();
        _link.Dispose();
    }

    /// <summary>Returns the slot and the memory of a connection that has ended.</summary>
    public void Dispose()
    {
        if (HasSlot) _limits.Remove(this);
        Memory.Dispose();
    }

    private sealed class Turn : TaskCompletionSource, IWorkItem
    {
        public void Execute() => SetResult();
    }
}
