using System.Security.Cryptography;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Ring;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners;

/// <summary>Why a caller was not authenticated. Each protocol has its own advice for these.</summary>
internal enum LoginFailure
{
    NoToken,

    /// <summary>The token is unknown, revoked or expired.</summary>
    InvalidToken,

    /// <summary>The cluster is new, and a restore or `token create` may still bring the token. The caller should try again.</summary>
    NoTokensYet,

    /// <summary>This node does not accept the token, but may have missed its creation. The caller should ask another one.</summary>
    StaleTokens,

    /// <summary>The secret is valid, but came without encryption.</summary>
    PlainText,
}

/// <summary>
/// The authentication of one connection, whatever its protocol. It keeps the secret, because the principal changes with the topology: a token may be
/// changed or revoked, and an open cluster may be secured.
/// </summary>
internal sealed class Login
{
    public const string NoTokensYet = "this cluster is new, and has no tokens yet: an operator must restore its snapshot, or create the token";

    public const string StaleTokens =
        "this node refuses the token, but may have missed a change of it, because it has no quorum or is catching up";

    /// <summary>The hash of a caller that has sent no secret.</summary>
    public static readonly byte[] NoSecret = AccessToken.HashOf([]);

    /// <summary>What an open cluster allows, as far as a token can.</summary>
    private static readonly AccessToken s_open = new(AccessToken.Anybody, AccessRole.Write) { Hash = NoSecret };

    private readonly Lock _validating = new();
    private readonly IListenerHost _host;
    private readonly ReadOnlyMemory<byte> _secret;
    private readonly byte[] _hash;
    private readonly KeyPin? _key;
    private Principal _principal;
    private volatile Topology? _validated;

    private Login(IListenerHost host, Principal principal, ReadOnlyMemory<byte> secret, KeyPin? key, byte[]? hash = null) =>
        (_host, _principal, _secret, _key, _hash) = (host, principal, secret, key, hash ?? AccessToken.HashOf(secret.Span));

    public AccessToken? Token => _principal.Token;

    /// <summary>
    /// Whether <see cref="Revalidate"/> has ever taken a right away. The connection must close then, because a request
    /// that waits keeps the principal with which it began.
    /// </summary>
    public bool WasNarrowed { get; private set; }

    /// <summary>The principal for the next request. Null if the cluster has been secured and admits the caller no longer: close the connection then.</summary>
    public Principal? Principal =>
        _principal.Identity == Identity.Anonymous && _host.Cluster is { Topology.IsSecured: true } && !Revalidate() ? null : _principal;

    /// <summary>A login that needs no secret, and does not depend on the topology.</summary>
    /// <param name="identity"><see cref="Identity.Operator"/>, <see cref="Identity.Joining"/> or <see cref="Identity.Probe"/>.</param>
    public static Login Fixed(IListenerHost host, Identity identity, string origin) => new(host, new Principal(identity, origin), default, null);

    /// <summary>Returns the failure to report for an unknown token.</summary>
    /// <remarks>Read it before the lookup, so that a token that arrives meanwhile is not called invalid.</remarks>
    public static LoginFailure MissingToken(IListenerHost host) =>
        host.AwaitsTokens ? LoginFailure.NoTokensYet : LoginFailure.InvalidToken;

    /// <summary>
    /// As <see cref="Authenticate"/>, for a caller that has proved in another way that it knows the secret of a token.
    /// It does not count a refusal.
    /// </summary>
    /// <param name="hash">The hash of that secret. Null if the proof is invalid.</param>
    public static Login? OfHash(
        IListenerHost host, string origin, byte[]? hash, bool isPrivate, ILogger log, out LoginFailure failure)
    {
        failure = MissingToken(host);
        if (hash is null) return null;
        host.RecentTokens.Follow(host.Cluster?.Topology);
        if (PrincipalOf(host.Cluster, default, hash, host.TokenTimeMs, origin) is { } principal)
            return new Login(host, principal, default, null, hash).UnlessLeaked(isPrivate, log, ref failure);
        NoteSecret(host, hash);
        return null;
    }

    /// <summary>Authenticates a caller from the network. Logs a failure, and returns null then.</summary>
    /// <param name="secret">Empty if the caller has sent none.</param>
    /// <param name="key">The cluster key that encrypts the connection. Null if there is none.</param>
    /// <param name="isPrivate">Whether no third party can read the connection, although no cluster key encrypts it.</param>
    public static Login? Authenticate(
        IListenerHost host, string origin, ReadOnlyMemory<byte> secret, KeyPin? key, ILogger log, out LoginFailure failure, bool isPrivate = false)
    {
        failure = secret.IsEmpty ? LoginFailure.NoToken : MissingToken(host);
        if (failure == LoginFailure.InvalidToken && secret.Length == AccessToken.SecretBytes && host.MayHaveStaleTokens)
            failure = LoginFailure.StaleTokens;
        var hash = AccessToken.HashOf(secret.Span);
        host.RecentTokens.Follow(host.Cluster?.Topology);
        if (PrincipalOf(host.Cluster, secret.Span, hash, host.TokenTimeMs, origin) is not { } principal)
        {
            host.NoteRefusal(origin, secret.IsEmpty ? "it has no token" : NoteSecret(host, hash));
            return null;
        }

        return new Login(host, principal, secret, key).UnlessLeaked(key is not null || isPrivate, log, ref failure);
    }

    /// <summary>Names the operator more exactly than the identity does.</summary>
    public void SetAuthor(Author author) => _principal = _principal with { Author = author };

    /// <summary>Looks the secret up again. False if it admits the caller no longer.</summary>
    public bool Revalidate()
    {
        var current = _principal;
        if (current.Identity is Identity.Operator or Identity.Joining or Identity.Probe || _host.Cluster is not { } cluster) return true;
        if (ReferenceEquals(cluster.Topology, _validated))
            return current.Token is not { EndsMs: not 0 } token || !IsExpired(token, _host.TokenTimeMs);

        // Without the lock, two threads could leave the rights of one topology beside the mark of the next.
        lock (_validating) return Follow(_host.Cluster ?? cluster);
    }

    /// <summary>Whether the connection uses a secret or a key that is being rotated out.</summary>
    public bool IsOutdated(ClusterFile cluster) =>
        (cluster.Topology.Tokens ?? []).Any(token => token.IsBeingReplaced && token.Hash.Span.SequenceEqual(_hash))
        || (_key is { } pin && pin != cluster.Keys[^1].Pin);

    private bool Follow(ClusterFile cluster)
    {
        var current = _principal;
        if (PrincipalOf(cluster, _secret.Span, _hash, _host.TokenTimeMs, current.Origin) is not { } principal) return false;

        // A key may have been retired because it was stolen. The thief could read every connection that was made with it.
        if (principal.Token is not null && _key is { } pin && !cluster.Keys.Any(key => key.Pin == pin)) return false;
        if (principal.Token is { } token && !token.Includes(current.Token ?? s_open)) WasNarrowed = true;
        _principal = principal.Identity == Identity.Member && current.Identity == Identity.Member ? current : principal;
        _validated = cluster.Topology;
        return true;
    }

    private Login? UnlessLeaked(bool isPrivate, ILogger log, ref LoginFailure failure)
    {
        if (isPrivate || _hash.AsSpan().SequenceEqual(NoSecret) || _principal.Identity == Identity.Anonymous) return this;
        var owner = Token is { } token ? $"the token {token.Name}" : "a member";
        log.LogWarning(
            "{Remote} has sent the secret of {Owner} without encryption: treat it as leaked, and rotate it",
            _principal.Origin, owner);
        failure = LoginFailure.PlainText;
        return null;
    }

    /// <summary>Null if the cluster is secured, and the secret is neither its own nor that of a valid token.</summary>
    private static Principal? PrincipalOf(ClusterFile? cluster, ReadOnlySpan<byte> secret, byte[] hash, ulong nowMs, string origin)
    {
        if (cluster is not { Topology.IsSecured: true }) return new Principal(Identity.Anonymous, origin);
        for (var member = cluster.Credentials; member is not null; member = member.Older)
            if (CryptographicOperations.FixedTimeEquals(member.Secret.Span, secret)) return new Principal(Identity.Member, origin);
        foreach (var token in cluster.Topology.Tokens!)
            if (token.Has(hash) && !IsExpired(token, nowMs)) return new Principal(Identity.Token, origin, token);
        return null;
    }

    /// <summary>Notes a refused secret for the status, and returns the reason for the log.</summary>
    private static string NoteSecret(IListenerHost host, byte[] hash)
    {
        foreach (var token in host.Cluster?.Topology.Tokens ?? [])
        {
            // Any stranger matches the token without a secret, so its refusals do not count.
            if (token.Name == AccessToken.Anybody || !token.Has(hash)) continue;
            host.Expiries.NoteRefusal(token.Name);
            return $"its token {token.Name} has expired";
        }

        return host.RecentTokens.NoteRefusal(hash) is { } name
            ? $"its token {name} was revoked, or has another secret now"
            : "its token is unknown, revoked or expired";
    }

    private static bool IsExpired(AccessToken token, ulong nowMs) => token.EndsMs != 0 && token.EndsMs <= nowMs;
}
