using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas;

/// <summary>The index up to which a node allows the GC horizon of a partition to rise (<see cref="ReplicaStatus.Hold"/>).</summary>
internal readonly record struct ReplicaGcHold(PartitionId Partition, LogIndex Index);
