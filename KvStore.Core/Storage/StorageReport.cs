using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>The content of a storage directory, read without an engine.</summary>
internal sealed record StorageReport(IReadOnlyList<PartitionReport> Partitions, IReadOnlyList<TableReport> Tables);

/// <summary>What the manifest says about a partition.</summary>
/// <param name="ConfigurationBytes">Length of its opaque configuration.</param>
internal sealed record PartitionReport(PartitionId Id, Generation Generation, AppliedState Applied, LogIndex GcHorizon, int ConfigurationBytes);

/// <summary>
/// A table that the manifest names. The counts after <paramref name="Level"/> and the sizes come from the table itself and are zero if it cannot be read.
/// </summary>
/// <param name="KeyBytes">Keys before compression.</param>
/// <param name="ValueBytes">Values before compression.</param>
internal sealed record TableReport(
    ulong Number, int Level, long Bytes, long Records, PartitionId FirstPartition, PartitionId LastPartition,
    long Tombstones, long KeyBytes, long ValueBytes, long DataBlocks);
