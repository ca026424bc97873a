using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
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

    /// <summary>Whether one prefix of the token has the whole range.</summary>
    public static bool Covers(AccessToken token, KeyRange keys)
    {
        for (var i = 0; i < token.Prefixes.Count; i++)
            if (keys.HasPrefix(token.Prefixes[i].Span)) return true;
        return token.Prefixes.Count == 0;
    }

    private static string? RefusalOf(AccessToken token, FrameType type, ReadOnlySpan<byte> body)
    {
        var role = RequestTypes.Find(type)?.Role;
        if (role == AccessRole.Monitor || (role is { } needed && token.Allows(needed) && CoversKeys(token, type, body))) return null;
        var denied = $"permission denied: the token {token.Name} may only {TokenText.Rights(token)}";
        if (role == AccessRole.Backup) denied += ". A snapshot needs a token with the role backup";
        return role is null or AccessRole.Backup ? $"{denied}. For everything else, use 'sudo kvctl' on the host of a node" : denied;
    }

    private static bool CoversKeys(AccessToken token, FrameType type, ReadOnlySpan<byte> body) => type switch
    {
        // It names a get by the hash of its key, which may lie outside the token's prefixes.
        FrameType.Times => token.Prefixes.Count == 0 || TimesRequest.Decode(body).IsWrite,
        FrameType.Get => Covers(token, GetRequestView.Decode(body)),
        FrameType.Scan => Covers(token, ScanRequest.Decode(body).Prefix.Span),
        FrameType.Changes => Covers(token, ChangesRequest.Decode(body).Prefix.Span),
        FrameType.Leases => Covers(token, LeasesRequest.Decode(body).Prefix.Span),
        FrameType.History => Covers(token, HistoryRequest.Decode(body).Keys),
        FrameType.KeyHistory => Covers(token, KeyHistoryRequest.Decode(body).Prefix.Span),
        FrameType.Sizes => Covers(token, SizesRequest.Decode(body).Prefix.Span),
        FrameType.Explain => Covers(token, ExplainRequest.Decode(body).Key.Span),
        FrameType.Write => Covers(token, WriteRequestView.Decode(body)),
        FrameType.Export or FrameType.Cut or FrameType.Tokens => token.Prefixes.Count == 0,
        _ => false,
    };

    private static bool Covers(AccessToken token, in GetRequestView request)
    {
        foreach (var key in request)
            if (!Covers(token, key.Key)) return false;
        return true;
    }

    private static bool Covers(AccessToken token, in WriteRequestView request)
    {
        foreach (var operation in request)
            if (!Covers(token, operation.Key)) return false;
        return true;
    }

    private static bool Covers(AccessToken token, ReadOnlySpan<byte> key)
    {
        // A foreach over the interface would allocate an enumerator for each key.
        for (var i = 0; i < token.Prefixes.Count; i++)
            if (key.StartsWith(token.Prefixes[i].Span)) return true;
        return token.Prefixes.Count == 0;
    }
}
