using KvStore.Core.Storage;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Commands.Legacy;

/// <summary>Fields that `kvd storage inspect --json` of commit f1293fbd printed.</summary>
internal static class OldStorageFields
{
    /// <summary>Writes <c>partitions</c>, the predecessor of <c>held</c>. It calls the number of a partition <c>id</c>.</summary>
    public static DocumentWriter OldPartitions(
        this DocumentWriter document, IEnumerable<PartitionReport> partitions, Action<DocumentWriter, PartitionReport> write) =>
        document.List("partitions", partitions, (item, partition) => write(item.Number("id", partition.Id.Value), partition));

    /// <summary>Segments have no epoch any more, so the field is always 0.</summary>
    public static DocumentWriter OldEpoch(this DocumentWriter segment) => segment.Wide("epoch", 0);
}
