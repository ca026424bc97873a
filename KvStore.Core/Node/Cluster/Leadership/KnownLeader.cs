using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>Who leads a partition, as the claims of nodes say.</summary>
/// <param name="Node">None if nobody does.</param>
/// <param name="Term">The newest in which somebody led.</param>
/// <param name="Told">The replica here that was told so. Another one, which has opened since, does not know.</param>
internal record struct KnownLeader(NodeId Node, Term Term, ReplicaStatus? Told);
