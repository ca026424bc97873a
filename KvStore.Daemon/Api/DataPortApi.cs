using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Api;

/// <summary>
/// Serves the HTTP API on the data port, for clients that have a connection string. Their secret comes before the first
/// request, so no HTTP parser sees the bytes of a stranger (docs/decisions/048-http-on-the-data-port.md).
/// </summary>
internal sealed class DataPortApi(IListenerHost host, ConnectionLimits limits, IClock clock, IScheduler scheduler, ILogger log)
    : IAlpnService, IDisposable
{
    /// <summary>A close with unread input resets the connection, and the client could lose the refusal.</summary>
    private static readonly TimeSpan s_linger = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private ApiContext? _context;
    private HttpServer? _server;
    private bool _isDisposed;

    public SslApplicationProtocol Protocol { get; } = new("kvd-http/1");

    public async Task ServeAsync(TlsLink link, LoopLink plain, IPEndPoint remote)
    {
        if (await ReadSecretAsync(link) is not { } secret)
        {
            if (link.WantedOtherKey) host.NoteRefusal($"{remote.Address}", "it expects the key of another cluster, or a retired one");
            return;
        }

        // Only requests without a token need the local address.
        var http = new HttpConnection(link, new IPEndPoint(IPAddress.None, 0));
        using var connection = new ApiConnection(new AcceptedConnection(plain, http, remote, IsEncrypted: true, limits)) { HasFixedLogin = true };
        if (Admit(connection, secret, link.Key) is { } refusal) await RefuseAsync(link, refusal);
        else await (Server()?.ServeAsync(http) ?? http.DisposeAsync().AsTask());
    }

    public void Dispose()
    {
        lock (_gate) _isDisposed = true;
        _server?.DisposeAsync().AsTask().GetAwaiter().GetResult();
        _context?.Dispose();
    }

    private static async Task<byte[]?> ReadSecretAsync(TlsLink link)
    {
        var bytes = (await link.Input.ReadAtLeastAsync(AccessToken.SecretBytes)).Buffer;
        if (bytes.Length < AccessToken.SecretBytes) return null;
        var secret = bytes.Slice(0, AccessToken.SecretBytes).ToArray();
        link.Input.AdvanceTo(bytes.GetPosition(secret.Length));
        return secret;
    }

    private static async Task RefuseAsync(TlsLink link, KvException refusal)
    {
        var status = refusal.Code == KvError.Unauthorized ? 401 : 0;
        var response = ApiErrors.Response(refusal, isWrite: true, NodeNames.Numbers, request: null, status);
        var fields = response.Headers.Where(field => field.Value is not null);
        var head = $"HTTP/1.1 {response.Status} Refused\r\nContent-Type: {response.ContentType}\r\n"
            + string.Concat(fields.Select(field => $"{field.Name}: {field.Value}\r\n"))
            + $"Content-Length: {response.Body.Length}\r\nConnection: close\r\n\r\n";
        await link.SendAsync((byte[])[.. Encoding.ASCII.GetBytes(head), .. response.Body.Span]);
        link.EndSending();
        using var linger = new CancellationTokenSource(s_linger);
        while (await link.Input.ReadAsync(linger.Token) is { IsCompleted: false, IsCanceled: false } read)
            link.Input.AdvanceTo(read.Buffer.End);
    }

    /// <summary>Returns why the caller is refused, or null. An open cluster has no token, and so admits no caller.</summary>
    private KvException? Admit(ApiConnection connection, byte[] secret, KeyPin key)
    {
        if (host.Cluster is null) return new(KvError.Unavailable, "this node has no cluster yet") { Retryable = true };
        if (Login.Authenticate(host, connection.Origin, secret, key, log, out var failure) is { Token: not null } login)
            return connection.TryAdmit(login, credentials: null) ? null : ApiErrors.NoSlot();
        if (failure is LoginFailure.NoTokensYet or LoginFailure.StaleTokens) return ApiAccess.Refusal(failure);
        return new(KvError.Unauthorized, "the token is unknown, revoked or expired")
        {
            Advice = "get a new connection string on a node, with 'sudo kvctl token create' or 'sudo kvctl token rotate'",
        };
    }

    /// <summary>A node without such clients spends no memory on them. Returns null once the node stops.</summary>
    private HttpServer? Server()
    {
        lock (_gate)
        {
            if (_isDisposed) return null;
            if (_server is not null) return _server;
            _context = new ApiContext(host.Name, host, clock, scheduler);
            var anonymous = new AnonymousAccess(host, HostCheck.Default, mayBeOpen: false);
            var handler = new ApiHandler(_context, new ApiAccess(host, log), anonymous, pages: null, new HashSet<string>(), log);
            return _server = new HttpServer(ApiConnection.Limit, handler.RespondAsync);
        }
    }
}
