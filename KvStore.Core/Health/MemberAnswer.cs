using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>The result of a status request to one member.</summary>
/// <param name="Status">The reply, or null if there is none.</param>
/// <param name="Failure">Why there is no reply. Empty if no request was sent yet.</param>
/// <param name="IsFull">The member refused the connection, because it is at its connection limit.</param>
/// <param name="HasOtherKey">The process at the member's address does not have the cluster key.</param>
internal sealed record MemberAnswer(TopologyMember Member, StatusReply? Status, string Failure = "", bool IsFull = false, bool HasOtherKey = false)
{
    /// <summary>Whether a node of another cluster answers at the member's address.</summary>
    internal bool IsForeign { get; init; }
}
