using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using KvStore.Core.Io;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners;

/// <summary>Runs the TLS handshakes of one listener, within the node's limits.</summary>
/// <param name="log">Receives each failed handshake. The node's log limits their rate.</param>
internal sealed class TlsAcceptor(ConnectionLimits limits, IScheduler scheduler, ILogger log) : IDisposable
{
    private const long LongWaitNs = 1_000_000_000;

    private readonly TlsHandshakePool _pool = new(scheduler, TlsHandshakePool.DefaultThreads);
    private readonly PriorityHandshakes _priority = new(scheduler, limits.Handshakes.Clock);

    /// <summary>Returns null if the handshake has failed, or if the caller's host has abandoned too many.</summary>
    /// <param name="counted">The connection, as <see cref="HandshakeLimits"/> knows it.</param>
    /// <param name="choose">Returns the options and the key for a server name.</param>
    public async Task<TlsLink?> AcceptAsync(
        ILink plain, IDisposable counted, IPEndPoint remote, Func<bool> isClosed,
        Func<string, (SslServerAuthenticationOptions, KeyPin)> choose, SslApplicationProtocol? protocol = null)
    {
        var (host, isMember) = limits.Handshakes.CallerAt(remote);
        if (!limits.Handshakes.TryBeginTls(counted, host, remote.Address.ToString())) return null;
        var pool = _priority.TryTake(limits.Admitted) ?? _pool;
        var queuedNs = (long?)null;
        var turns = 0;
        using var timeout = new CancellationTokenSource(Limits.HandshakeTimeoutMs);
        try
        {
            return await TlsLink.AnswerAsync(plain, choose, limits.AllowsTls12, TurnAsync, timeout.Token, protocol);
        }
        catch (AuthenticationException failure)
        {
            var reason = failure.GetBaseException().Message.TrimEnd('.');
            log.LogWarning(
                "the TLS handshake with {Remote} failed: {Reason}. {Remedy}",
                remote.Address, reason, RemedyFor(reason));
            return null;
        }
        finally
        {
            if (turns == 0 && pool != _pool) _priority.Return();
            if (timeout.IsCancellationRequested && !isClosed()) limits.Handshakes.NoteDropped(1);
            if (turns == 0 && limits.Handshakes.Clock.BootTimeNs - queuedNs > LongWaitNs) limits.Handshakes.ExcuseTls(host);
        }

        async Task TurnAsync()
        {
            queuedNs ??= limits.Handshakes.Clock.BootTimeNs;
            if (turns == 0) limits.Handshakes.OnQueued(counted);
            await pool.TurnAsync(host, isMember, isClosed, hasBegun: turns > 0);
            if (turns++ == 0) limits.Handshakes.OnServed(counted);
        }
    }

    public void Dispose()
    {
        _priority.Dispose();
        _pool.Dispose();
    }

    /// <param name="reason">OpenSSL's text. An alert comes from the client, after the choice of a version.</param>
    private string RemedyFor(string reason) =>
        reason.Contains(" alert ", StringComparison.Ordinal)
            ? "The client has aborted it. Check the client's connection string, or its CA ('kvctl cluster ca')"
            : limits.AllowsTls12
                ? "This node accepts TLS 1.3, and TLS 1.2 with ECDHE and AES-GCM or ChaCha20"
                : "This node accepts only TLS 1.3 (tls.min_version)";
}
