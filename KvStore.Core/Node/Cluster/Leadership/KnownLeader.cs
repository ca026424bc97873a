using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>A partition's leader according to the nodes' claims.</summary>
/// <param name="Node">The leader, or none if no peer claims the partition.</param>
/// <param name="Term">The newest term in which a leader is known.</param>
/// <param name="Notified">The local replica that was notified of this leader. A replica that has opened since then must be notified again.</param>
internal record struct KnownLeader(NodeId Node, Term Term, ReplicaStatus? Notified);
