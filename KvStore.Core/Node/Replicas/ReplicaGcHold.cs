using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas;

/// <summary>Up to where the floor of a partition may rise for all that a node has of it (<see cref="ReplicaStatus.Hold"/>).</summary>
public readonly record struct ReplicaGcHold(PartitionId Partition, LogIndex Index);
