using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Says whose log it is. Every segment has it. So a node never mistakes another node's files for its own.
/// </summary>
internal readonly record struct WalIdentity(UInt128 ClusterId, NodeId Node, ulong Incarnation)
{
    public override string ToString() => $"cluster {ClusterId:x32}, node {Node}, incarnation {Incarnation:x16}";
}
