using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Certificates;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Etcd;

/// <summary>Authenticates and authorizes etcd's clients. The user is the name of a token, and the password is its secret.</summary>
/// <remarks>
/// Authenticate returns NAME.MAC, where MAC is an HMAC of the secret's hash under the cluster's secret. So every node accepts it without any state, for as
/// long as both secrets are valid. It is not the token's secret itself, because clients write it into their logs.
/// A call without a session token acts as the token that the common name of its client certificate names.
/// </remarks>
internal sealed class EtcdAccess(IListenerHost host, ILogger log)
{
    public static EtcdException InvalidToken => EtcdException.Of(GrpcCode.Unauthenticated, "invalid auth token");

    private bool IsSecured => host.Cluster is { Topology.IsSecured: true };

    /// <summary>Sets the login of a call. An open cluster ignores a token.</summary>
    /// <param name="isPublic">Whether the method needs none. Clients send an expired token along when they ask for a new one.</param>
    /// <exception cref="EtcdException">The caller is not admitted, or the node has no connection slot.</exception>
    public void Admit(EtcdExchange exchange, bool isPublic)
    {
        var (shown, connection) = (exchange.Token, exchange.Connection);
        if (connection.LoginOf(shown) is { } known && known.Revalidate())
        {
            exchange.Login = known;
            return;
        }

        var certificate = string.IsNullOrEmpty(shown) && IsSecured ? connection.Certificate : null;
        var hash = certificate is not null ? HashOf(certificate) : string.IsNullOrEmpty(shown) || !IsSecured ? Login.NoSecret : HashOf(shown);
        if (Login.OfHash(host, connection.Origin, hash, connection.IsPrivate, log, out var failure) is { } login)
            Take(exchange, login, shown);
        else if (!isPublic || failure == LoginFailure.PlainText)
        {
            var refusal = certificate is not null ? RefusalOf(certificate)
                : hash == Login.NoSecret ? EtcdException.Invalid("user name is empty") : InvalidToken;
            throw Refusal(connection, failure, refusal);
        }
    }

    /// <summary>Returns the session token.</summary>
    public string Authenticate(EtcdExchange exchange, AuthenticateRequest request)
    {
        if (host.Cluster is not { } cluster) throw new EtcdException(GrpcCode.Unavailable, $"kvd: {host.WhyNot.Message}");
        if (!cluster.Topology.IsSecured) throw EtcdException.Of(GrpcCode.FailedPrecondition, "authentication is not enabled");
        var secret = new byte[AccessToken.SecretBytes];
        var isSecret = Convert.FromHexString(request.Password.Trim(), secret, out _, out var length) == System.Buffers.OperationStatus.Done && length > 0;
        var hash = AccessToken.HashOf(secret.AsSpan(0, length));
        var connection = exchange.Connection;
        var login = Login.OfHash(host, connection.Origin, isSecret ? hash : null, connection.IsPrivate, log, out var failure);
        if (login is null || login.Token?.Name != request.Name)
            throw Refusal(connection, failure, EtcdException.Invalid("authentication failed, invalid user ID or password"));
        var session = $"{request.Name}.{MacOf(cluster.Secret.Span, hash)}";
        Take(exchange, login, session);
        return session;
    }

    /// <summary>Checks a call against the caller's token, and gives it the token's prefixes.</summary>
    /// <exception cref="EtcdException">The token does not allow the call.</exception>
    public void Authorize(EtcdExchange exchange, EtcdCall call, EtcdValidation check)
    {
        var principal = exchange.Principal;
        var token = principal.Token;
        var isAllowed = token is null || Allows(token, check);
        host.Audit.OnEtcdCall(principal, call, check, !isAllowed);
        if (!isAllowed) throw Refusal(exchange.Connection, Login.MissingToken(host), EtcdException.PermissionDenied);

        // Read prefixes do not count for leases, because a revocation deletes keys.
        if (token is null || token.Covers(EtcdKeys.All, writes: true)) return;
        call.Token = token.Name;
        call.Prefixes.AddRange(token.Prefixes.Select(Google.Protobuf.UnsafeByteOperations.UnsafeWrap));
    }

    /// <summary>Checks a watch against the caller's token, when it begins and before each of its events.</summary>
    public bool MayWatch(EtcdExchange exchange, KeyRange keys)
    {
        var principal = exchange.Principal;
        var isAllowed = principal.Token is not { } token
            || (token.Allows(AccessRole.Read) && token.Covers(keys, writes: false));
        host.Audit.OnEtcdWatch(principal, keys, !isAllowed);
        return isAllowed;
    }

    /// <summary>
    /// Whether a change is older than the caller's right to read its key, so that the value before it is hidden. A
    /// reader needs the later revisions, because etcd's clients list in pages, and then watch from that revision.
    /// </summary>
    public static bool IsHidden(EtcdExchange exchange, HistoryChange change) =>
        exchange.Principal.Token is { } token && (ulong)change.Record.Revision.WallMs < token.ReadsSinceMs
        && !token.MaySeePast(KeyRange.OfKey(change.Key));

    /// <summary>A lease call names no key. Its token must cover at least one key under {etcd}.</summary>
    private static bool Allows(AccessToken token, EtcdValidation check) =>
        token.Allows(check.MayWrite ? AccessRole.Write : AccessRole.Read)
        && check.Accesses.TrueForAll(access => token.Covers(access.Keys, access.Writes))
        && (token.Prefixes.Count == 0 || token.PrefixesFor(check.MayWrite).Any(HasEtcdKeys));

    private static bool HasEtcdKeys(ReadOnlyMemory<byte> prefix) =>
        prefix.Span.StartsWith(EtcdKeys.Prefix) || EtcdKeys.Prefix.StartsWith(prefix.Span);

    private static string MacOf(ReadOnlySpan<byte> clusterSecret, ReadOnlySpan<byte> hash) =>
        Base64Url.EncodeToString(HMACSHA256.HashData(clusterSecret, [.. "kvd etcd session"u8, .. hash]));

    /// <summary>The name is repeated only if a CA has signed it, and it could be a token's.</summary>
    private static EtcdException RefusalOf(ClientCertificate certificate) => new(
        GrpcCode.Unauthenticated,
        certificate.Problem is { } problem ? $"kvd: the client certificate is refused: {problem}"
        : AccessToken.FaultOfName(certificate.Name) is { } rule ? $"kvd: the common name of the client certificate must name a token, and {rule}"
        : $"kvd: the client certificate names the token {certificate.Name}, which is unknown, revoked or expired: see 'sudo kvctl token list'");

    /// <summary>During a rotation this is the next secret, so that the connection outlives the old one and does not count as its user.</summary>
    private byte[]? HashOf(ClientCertificate certificate) =>
        certificate.Problem is null && host.Cluster?.Topology.Tokens?.FirstOrDefault(known => known.Name == certificate.Name) is { } token
            ? (token.IsBeingReplaced ? token.NextHash : token.Hash).ToArray()
            : null;

    /// <summary>Returns the hash of the secret for which Authenticate has issued a session token, or null.</summary>
    private byte[]? HashOf(string session)
    {
        var dot = session.LastIndexOf('.');
        if (dot < 0 || host.Cluster is not { } cluster || cluster.Topology.Tokens?.FirstOrDefault(known => known.Name == session[..dot]) is not { } token)
            return null;
        var shown = Encoding.UTF8.GetBytes(session[(dot + 1)..]);
        foreach (var hash in (ReadOnlyMemory<byte>[])[token.Hash, token.NextHash])
        {
            var issued = cluster.Secrets.Select(secret => Encoding.UTF8.GetBytes(MacOf(secret.Span, hash.Span)));
            if (!hash.IsEmpty && issued.Any(mac => CryptographicOperations.FixedTimeEquals(mac, shown))) return hash.ToArray();
        }

        return null;
    }

    private static void Take(EtcdExchange exchange, Login login, string? session) =>
        exchange.Login = exchange.Connection.TryAdmit(login, session) ? login : throw EtcdException.TooManyRequests;

    /// <param name="refusal">What etcd would answer.</param>
    private EtcdException Refusal(EtcdConnection connection, LoginFailure failure, EtcdException refusal)
    {
        if (failure == LoginFailure.PlainText)
            return new EtcdException(
                GrpcCode.PermissionDenied,
                "kvd: the token was sent without TLS: use https:// on the same port, with the CA from 'sudo kvctl cluster ca'");
        host.NoteRefusal(connection.Origin, refusal.Message);
        return failure == LoginFailure.NoTokensYet ? new EtcdException(GrpcCode.Unavailable, $"kvd: {Login.NoTokensYet}") : refusal;
    }
}
