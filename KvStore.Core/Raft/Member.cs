using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// One replica of a group, as the configuration names it. The incarnation is drawn with the node's data directory, and the replica id with every
/// addition. So neither a wiped node nor an earlier replica on the same node can be mistaken for the member.
/// </summary>
internal readonly record struct Member(NodeId Node, ulong Incarnation, ReplicaId Replica);
