using System.Security.Cryptography;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Ctl.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>What one client may ask of this node.</summary>
/// <param name="token">Null: no token limits it.</param>
internal sealed class Access(AccessToken? token)
{
    /// <summary>For operators on this host.</summary>
    public static readonly Access Full = new(null);

    /// <summary>The same for members, and for operators on their hosts.</summary>
    public static readonly Access Member = new(null);

    /// <summary>For everybody as long as there is no cluster, or an open one.</summary>
    public static readonly Access Open = new(null);

    /// <summary>For a node that wants to get in. What it sends then has a proof of its own.</summary>
    public static readonly Access Newcomer = new(null);

    /// <summary>For who only asks which node this is.</summary>
    public static readonly Access Handshake = new(null);

    /// <summary>Null if nobody is let in with this.</summary>
    /// <param name="secret">From the Hello.</param>
    /// <param name="nowMs">The cluster's time.</param>
    public static Access? Of(ClusterFile cluster, ReadOnlySpan<byte> secret, ulong nowMs)
    {
        if (!cluster.Topology.IsSecured) return Open;
        for (var member = cluster.Credentials; member is not null; member = member.Older)
            if (CryptographicOperations.FixedTimeEquals(member.Secret.Span, secret)) return Member;
        var hash = AccessToken.HashOf(secret);
        foreach (var token in cluster.Topology.Tokens!)
            if (token.Has(hash) && (token.EndsMs == 0 || token.EndsMs > nowMs)) return new Access(token);
        return null;
    }

    public AccessToken? Token => token;

    /// <summary>Whether it is the same whatever the topology says.</summary>
    public bool IsFixed => token is null && this != Open && this != Member;

    /// <summary>Why a request is refused. Null if it is not.</summary>
    /// <exception cref="WireException">The body is malformed.</exception>
    public string? RefusalOf(FrameType type, ReadOnlySpan<byte> body)
    {
        if (this == Full || this == Member || this == Open || (this == Newcomer && (PeerFrame)type == PeerFrame.Arrival)) return null;
        if (token is null) return "this connection has no token";
        return type switch
        {
            FrameType.Topology or FrameType.Status => null,
            // It names a get by the hash of its key, which may be anybody's.
            FrameType.Times => token.Role < AccessRole.Read || (token.Prefixes.Count > 0 && !TimesRequest.Decode(body).IsWrite) ? Allowed : null,
            FrameType.Get => token.Role < AccessRole.Read ? Allowed : Refuse(GetRequestView.Decode(body)),
            FrameType.Scan => token.Role < AccessRole.Read || !Covers(ScanRequest.Decode(body).Prefix.Span) ? Allowed : null,
            FrameType.Explain => token.Role < AccessRole.Read || !Covers(ExplainRequest.Decode(body).Key.Span) ? Allowed : null,
            FrameType.Write => token.Role < AccessRole.Write ? Allowed : Refuse(WriteRequestView.Decode(body)),
            _ => $"{Allowed}. For everything else, use 'sudo kvctl' on the host of a node",
        };
    }

    /// <summary>What a token allows, as a clause that follows "to".</summary>
    public static string Rights(AccessToken token)
    {
        var what = token.Role switch { AccessRole.Monitor => "see how the cluster is", AccessRole.Read => "read", _ => "read and write" };
        return token.Role == AccessRole.Monitor || token.Prefixes.Count == 0 ? what
            : $"{what} keys that begin with {string.Join(" or ", token.Prefixes.Select(prefix => KeyText.Display(prefix.Span)))}";
    }

    private string Allowed => $"the token {token!.Name} allows to {Rights(token)}, and nothing else";

    private string? Refuse(in GetRequestView request)
    {
        foreach (var key in request)
            if (!Covers(key.Key)) return Allowed;
        return null;
    }

    private string? Refuse(in WriteRequestView request)
    {
        foreach (var operation in request)
            if (!Covers(operation.Key)) return Allowed;
        return null;
    }

    private bool Covers(ReadOnlySpan<byte> key)
    {
        if (token!.Prefixes.Count == 0) return true;
        foreach (var prefix in token.Prefixes)
            if (key.StartsWith(prefix.Span)) return true;
        return false;
    }
}
