using System.ComponentModel;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Health;

/// <summary>The answer of a member to the question how it is.</summary>
/// <param name="Status">Its answer. Null if there is none.</param>
/// <param name="Failure">Why there is no answer. Empty if nobody has asked yet.</param>
/// <param name="IsFull">It refused the connection, because clients have taken all that it has.</param>
/// <param name="HasOtherKey">Somebody answers at its address who does not have the key of the cluster.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record MemberAnswer(TopologyMember Member, StatusReply? Status, string Failure = "", bool IsFull = false, bool HasOtherKey = false);
