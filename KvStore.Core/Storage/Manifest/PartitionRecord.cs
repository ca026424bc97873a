using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Manifest;

/// <summary>What the manifest says about a partition.</summary>
/// <param name="Applied">Entries up to this one are in tables of the generation.</param>
/// <param name="GcHorizon">Tombstones at or below it count as absent.</param>
/// <param name="Configuration">Opaque bytes of the node. In an edit, null means unchanged.</param>
internal sealed record PartitionRecord(
    PartitionId Id, Generation Generation, AppliedState Applied, LogIndex GcHorizon, byte[]? Configuration)
{
    /// <summary>Whether the generation was found to differ from other replicas. That stays so until another generation or another replica begins.</summary>
    public bool IsDifferent { get; init; }
}
