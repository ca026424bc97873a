using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Requests;

/// <summary>What a caller has proved about itself.</summary>
internal enum Identity : byte
{
    /// <summary>A client of an open cluster, or of a node that has no cluster yet.</summary>
    Anonymous = 0,

    /// <summary>A peer that forwards a request which it has authorized. It expects this node to answer, or to pass the request on once.</summary>
    Node = 1,

    /// <summary>Root or a user in the node's group, connected through the local socket.</summary>
    Operator = 2,

    /// <summary>A caller with the cluster's secret: a member, or an operator on a member's host.</summary>
    Member = 3,

    /// <summary>A client with a token.</summary>
    Token = 4,

    /// <summary>A node that wants to join a secured cluster. Its request carries the invitation.</summary>
    Joining = 5,

    /// <summary>A node that only asks which node listens at this address.</summary>
    Probe = 6,

    /// <summary>The etcd listener of this node. It authorizes its callers by etcd's rules, and shares one poll among all their watches.</summary>
    Listener = 7,
}

/// <summary>The authenticated caller of a request. A listener creates it once for a connection.</summary>
/// <param name="Origin">The caller's host, for the log.</param>
/// <param name="Token">Only for <see cref="Identity.Token"/>.</param>
internal sealed record Principal(Identity Identity, string Origin, AccessToken? Token = null)
{
    public static Principal Peer { get; } = new(Identity.Node, "a peer");

    /// <summary>The author of the caller's changes. Null for a caller that makes none of its own.</summary>
    internal Author? Author { get; init; } = Identity switch
    {
        Identity.Anonymous => new Author(AuthorKind.Anonymous, "", Origin),
        Identity.Token => new Author(AuthorKind.Token, Token?.Name ?? "", Origin),
        Identity.Member => new Author(AuthorKind.RemoteOperator, "", Origin),
        _ => null,
    };

    /// <summary>Returns the author of a change that the caller calls manual. A message that is too long is left out.</summary>
    internal Author ManualAuthor(WriteOrigin origin) => (Author ?? Author.Unknown) with
    {
        WriteOrigin = Encoding.UTF8.GetByteCount(origin.Message ?? "") <= Author.MaxMessageBytes ? origin
            : WriteOrigin.Manual() with { Stamp = origin.Stamp },
    };
}
