using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Links;

/// <summary>Encrypts a link with TLS. The reader of <see cref="Input"/> decrypts, and the sender encrypts, each on its own thread.</summary>
internal sealed class TlsLink : ILink
{
    /// <summary>After so many bytes, <see cref="BytesSent"/> is brought up to date. Otherwise a slow connection would look like a dead one.</summary>
    private const int PartBytes = 64 << 10;

    private readonly ILink _below;
    private readonly SslStream _tls;
    private readonly TlsReader _reader;
    private long _bytesSent;
    private volatile bool _hasEndedSending;
    private int _isDisposed;

    private TlsLink(ILink below, LinkStream stream, SslStream tls, KeyPin key) =>
        (_below, _tls, _reader, Key) = (below, tls, new TlsReader(below.Input, stream, tls), key);

    /// <summary>The key of the server side.</summary>
    public KeyPin Key { get; }

    /// <summary>Whether the server name that the caller sent names another key than <see cref="Key"/>.</summary>
    public bool WantedOtherKey =>
        _tls.TargetHostName.EndsWith(KeyPin.ServerNameEnd, StringComparison.OrdinalIgnoreCase)
        && !_tls.TargetHostName.Equals(Key.ServerName, StringComparison.OrdinalIgnoreCase);

    internal bool IsTls12 => _tls.SslProtocol == SslProtocols.Tls12;

    internal SslApplicationProtocol ApplicationProtocol => _tls.NegotiatedApplicationProtocol;

    public PipeReader Input => _reader;

    public long BytesSent => Volatile.Read(ref _bytesSent);

    public bool TakesTurns => _below.TakesTurns;

    int ILink.EmptyReads => _below.EmptyReads;

    void ILink.Prioritize(LinkPriority priority) => _below.Prioritize(priority);

    /// <summary>Performs the server side of the handshake.</summary>
    /// <param name="below">The underlying link, which the result owns unless this fails.</param>
    /// <param name="keys">The caller says which one it expects. If that is none of them, the last one answers.</param>
    /// <param name="cancellation">Ends the waiting.</param>
    /// <param name="takeTurn">Completes on the thread that computes the next step of the handshake. Null = any thread of the pool.</param>
    /// <exception cref="IOException">The connection has ended.</exception>
    /// <exception cref="AuthenticationException">The other side does not speak TLS, or has not the right key.</exception>
    public static Task<TlsLink> AnswerAsync(
        ILink below, IReadOnlyList<TlsKey> keys, CancellationToken cancellation, Func<Task>? takeTurn = null) =>
        AnswerAsync(below, name => TlsKey.Choose(keys, name), allowsTls12: false, takeTurn, cancellation);

    /// <summary>Performs the server side of the handshake.</summary>
    /// <param name="choose">
    /// Gets the server name, and returns the options and <see cref="Key"/>. It runs on the thread of the handshake,
    /// because issuing a certificate takes milliseconds.
    /// </param>
    /// <param name="protocol">It is selected if the caller offers it. A caller with other ALPN names is not refused.</param>
    internal static async Task<TlsLink> AnswerAsync(
        ILink below, Func<string, (SslServerAuthenticationOptions, KeyPin)> choose, bool allowsTls12,
        Func<Task>? takeTurn, CancellationToken cancellation, SslApplicationProtocol? protocol = null)
    {
        var isOffered = protocol is { } name && await ClientHello.OffersAsync(below.Input, name, cancellation).ConfigureAwait(false);
        var shown = default(KeyPin);
        var needsTls12 = allowsTls12
            && !await ClientHello.OffersTls13Async(below.Input, cancellation).ConfigureAwait(false);
        return await HandshakeAsync(below, AuthenticateAsync, () => shown, takeTurn).ConfigureAwait(false);

        Task AuthenticateAsync(SslStream tls) => tls.AuthenticateAsServerAsync(
            (_, hello, _, _) =>
            {
                (var options, shown) = choose(hello.ServerName);
                if (isOffered) options.ApplicationProtocols = [protocol!.Value];
                if (needsTls12) TlsPolicy.ExtendToTls12(options);
                return ValueTask.FromResult(options);
            }, state: null, cancellation);
    }

    /// <summary>Performs the client side of the handshake.</summary>
    /// <param name="below">The underlying link, which the result owns unless this fails.</param>
    /// <param name="credentials">Name the keys that the other side may have.</param>
    /// <param name="cancellation">Ends the waiting.</param>
    /// <inheritdoc cref="AnswerAsync(ILink, IReadOnlyList{TlsKey}, CancellationToken, Func{Task})"/>
    public static Task<TlsLink> CallAsync(ILink below, Credentials credentials, CancellationToken cancellation) =>
        CallAsync(below, credentials, allowsTls12: true, cancellation);

    internal static async Task<TlsLink> CallAsync(
        ILink below, Credentials credentials, bool allowsTls12, CancellationToken cancellation)
    {
        var options = TlsKey.ForCalls(credentials);

        // The system chooses, because asking for TLS 1.3 can fail where it is missing.
        if (allowsTls12) options.EnabledSslProtocols = SslProtocols.None;

        // The key is checked after the handshake, because a resumed session may skip this callback. A refusal here
        // would also abort the handshake: the node would log a wrong cause, and count it against this host.
        options.RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null;
        var shown = default(KeyPin);
        return await HandshakeAsync(below, AuthenticateAsync, () => shown).ConfigureAwait(false);

        async Task AuthenticateAsync(SslStream tls)
        {
            await tls.AuthenticateAsClientAsync(options, cancellation).ConfigureAwait(false);
            shown = tls.RemoteCertificate is X509Certificate2 certificate ? KeyPin.Of(certificate) : default;
            if (shown == default || credentials.For(shown) is null) throw new KeyMismatchException();
            TlsPolicy.RequireAllowed(tls);
        }
    }

    public async ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            while (!bytes.IsEmpty)
            {
                var part = bytes[..Math.Min(bytes.Length, PartBytes)];
                await _tls.WriteAsync(part).ConfigureAwait(false);
                Volatile.Write(ref _bytesSent, _bytesSent + part.Length);
                bytes = bytes[part.Length..];
            }

            return true;
        }
        catch (Exception end) when (end is IOException or ObjectDisposedException or InvalidOperationException)
        {
            return false;
        }
    }

    public void EndSending()
    {
        _hasEndedSending = true;
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _isDisposed) != 0) _below.EndSending();
    }

    /// <summary>After <see cref="EndSending"/>, this sends close_notify first. The receiving half ends by itself, because the link below does.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0) return;
        _reader.Stop();
        if (_hasEndedSending)
        {
            _ = SendCloseNotifyAsync();
            _below.EndSending();
        }

        _tls.Dispose();
        _below.Dispose();
    }

    /// <summary>Sends close_notify (RFC 8446, section 6.1). It is not awaited: the socket takes it at once, or the other side has stopped reading.</summary>
    private async Task SendCloseNotifyAsync()
    {
        try
        {
            await _tls.ShutdownAsync().ConfigureAwait(false);
        }
        catch (Exception end) when (end is IOException or InvalidOperationException or AuthenticationException)
        {
            // The connection has ended already.
        }
    }

    private static async Task<TlsLink> HandshakeAsync(
        ILink below, Func<SslStream, Task> authenticate, Func<KeyPin> key, Func<Task>? switchThread = null)
    {
        Func<Task> leaveThread = below is ThreadLink ? () => Task.CompletedTask : SwitchToPoolAsync;
        var stream = new LinkStream(below, switchThread ?? leaveThread);
        var tls = new SslStream(stream, leaveInnerStreamOpen: true);
        try
        {
            await authenticate(tls).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            stream.EndHandshake();
            await tls.DisposeAsync().ConfigureAwait(false);
            if (failure is NotSupportedException) throw new AuthenticationException("that was no TLS handshake", failure);
            throw;
        }

        stream.EndHandshake();

        // Other handshakes wait for this thread, and a client that sends without a pause would keep it.
        if (below is not ThreadLink) await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return new TlsLink(below, stream, tls, key());
    }

    private static async Task SwitchToPoolAsync() => await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
}
