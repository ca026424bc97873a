using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>Decides which requests a principal may send. <see cref="IListenerHost.Handle"/> asks it before it serves any request.</summary>
/// <remarks>
/// Membership requests pass a second check in <c>MembershipHandler</c>: an operator's command must come through the local socket, and a member's request
/// must be signed.
/// </remarks>
internal static class Authorization
{
    /// <summary>Returns why the request is refused, or null if it is allowed.</summary>
    /// <param name="principal">Null if the listener has set none. Then nothing is allowed.</param>
    public static RequestFault? FaultOf(Principal? principal, FrameType type, ReadOnlySpan<byte> body)
    {
        try
        {
            var refusal = principal switch
            {
                _ when type == FrameType.ChangeTopology && ChangeRequest.IsForMembers(body) => "secrets change only through 'kvctl cluster rotate-key'",
                { Identity: Identity.Listener } => null,
                _ when type is FrameType.EtcdRead or FrameType.EtcdWrite => "etcd calls come only through the etcd listener",
                { Identity: Identity.Anonymous or Identity.Operator or Identity.Member } => null,
                { Identity: Identity.Joining } when (PeerFrame)type == PeerFrame.JoinApplication => null,
                { Token: { } token } => RefusalOf(token, type, body),
                _ => "this connection has no token",
            };
            return refusal is null ? null : new RequestFault(KvError.Unauthorized, refusal);
        }
        catch (WireException malformed)
        {
            return new RequestFault(KvError.InvalidRequest, malformed.Message);
        }
    }

    /// <summary>Whether a get of this key alone would be allowed.</summary>
    public static bool MayGet(AccessToken token, ReadOnlySpan<byte> key) =>
        token.Allows(AccessRole.Read) && DenialOf(token, key) is null;

    private static string? RefusalOf(AccessToken token, FrameType type, ReadOnlySpan<byte> body)
    {
        var role = RequestTypes.Find(type)?.Role;
        if (role == AccessRole.Monitor || (type == FrameType.Tokens && body is [OwnTokenRequest.Tag])) return null;
        var denial = role is { } needed && token.Allows(needed) ? DenialOf(token, type, body) : Denial.OfRequest;
        if (denial is null || TurnWrites.Allows(token, type, body)) return null;
        var denied = $"permission denied: the token {token.Name} may only {TokenText.Rights(token)}";
        if (denial.IsOfPast) return $"{denied}. Past values need the right to write the key";
        if (BraceHint.For(denial.Key, token.PrefixesFor(denial.Writes)) is { } hint) denied += $". {hint}";
        if (role == AccessRole.Backup) denied += ". A snapshot needs a token with the role backup";
        return role is null or AccessRole.Backup ? $"{denied}. For everything else, use 'sudo kvctl' on the host of a node" : denied;
    }

    /// <summary>Returns null if the token's prefixes allow the request.</summary>
    private static Denial? DenialOf(AccessToken token, FrameType type, ReadOnlySpan<byte> body) => type switch
    {
        // It names a get by the hash of its key, which may lie outside the token's prefixes.
        FrameType.Times when token.Prefixes.Count == 0 || TimesRequest.Decode(body).IsWrite => null,
        FrameType.Get => DenialOf(token, GetRequestView.Decode(body)),
        FrameType.Scan => DenialOf(token, ScanRequest.Decode(body).Prefix.Span),
        FrameType.Changes => DenialOf(token, ChangesRequest.Decode(body).Prefix.Span),
        FrameType.Leases => DenialOf(token, LeasesRequest.Decode(body).Prefix.Span),
        FrameType.History => DenialOf(token, HistoryRequest.Decode(body)),
        FrameType.KeyHistory => DenialOf(token, KeyHistoryRequest.Decode(body)),
        FrameType.Sizes => DenialOf(token, SizesRequest.Decode(body).Prefix.Span),
        FrameType.ServiceReport => DenialOf(token, ServiceReport.Decode(body)),
        FrameType.Explain => DenialOf(token, ExplainRequest.Decode(body).Key.Span),
        FrameType.Write => DenialOf(token, WriteRequestView.Decode(body)),
        FrameType.Export or FrameType.Cut or FrameType.Tokens when token.Prefixes.Count == 0 => null,
        _ => Denial.OfRequest,
    };

    private static Denial? DenialOf(AccessToken token, HistoryRequest request) =>
        !token.Covers(request.Keys, writes: false) ? Denial.OfRequest
        : request is { Revision: 0, IsAt: false, IsLogIndex: false } || token.MaySeePast(request.Keys) ? null
        : Denial.OfPast;

    private static Denial? DenialOf(AccessToken token, KeyHistoryRequest request)
    {
        var prefix = request.Prefix.Span;
        if (DenialOf(token, prefix) is { } denial) return denial;
        var mayWrite = token.Allows(AccessRole.Write) && token.Covers(prefix, writes: true);
        return mayWrite || !request.HasValues ? null : Denial.OfPast;
    }

    private static Denial? DenialOf(AccessToken token, ServiceReport report) =>
        report.Sources.Select(part => DenialOf(token, part.Source.Prefix)).FirstOrDefault(denial => denial is not null);

    private static Denial? DenialOf(AccessToken token, in GetRequestView request)
    {
        foreach (var key in request)
            if (DenialOf(token, key.Key) is { } denial) return denial;
        return null;
    }

    private static Denial? DenialOf(AccessToken token, in WriteRequestView request)
    {
        foreach (var operation in request)
            if (DenialOf(token, operation.Key, writes: operation.Kind != WriteKind.Check) is { } denial) return denial;
        return null;
    }

    private static Denial? DenialOf(AccessToken token, ReadOnlySpan<byte> key, bool writes = false) =>
        token.Covers(key, writes) || (!writes && TurnWrites.MayUse(token, key))
            ? null
            : new Denial(key.ToArray(), writes);

    /// <param name="Key">The first key or prefix that the token does not allow.</param>
    private sealed record Denial(byte[] Key, bool Writes)
    {
        /// <summary>No single key is the cause.</summary>
        public static Denial OfRequest { get; } = new([], Writes: false);

        /// <summary>The token may read the present values.</summary>
        public static Denial OfPast { get; } = OfRequest with { IsOfPast = true };

        public bool IsOfPast { get; private init; }
    }
}
