using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>What one entry adds to a history. <see cref="PlannedRecords"/> runs these steps for each.</summary>
internal interface IPlannedHistory
{
    /// <summary>About how many records <see cref="Write"/> costs. An entry with many is staged.</summary>
    long Records => 0;

    /// <summary>Notes that the entry may change a key. Only this step may read, and it may need the disk.</summary>
    void Read(byte[] key);

    /// <summary>Notes the record or tombstone that a key gets.</summary>
    /// <param name="value">It must not change afterwards.</param>
    /// <param name="info">The history may add to it before it is stored.</param>
    /// <param name="deleted">The previous record, if the deletion of a range has found the key.</param>
    void Put(
        in CommittedEntry entry, byte[] key, byte[]? value, ref RecordInfo info, bool byLease, HistoryRecord? deleted);

    /// <summary>Writes the history after the last record, to the store or to a staged entry.</summary>
    void Write(IRecordWriter output, in CommittedEntry entry, WriteOperations operations);

    /// <summary>Makes the changes that only the shard may make. The caller publishes them.</summary>
    void Finish(PartitionStore store, in CommittedEntry entry)
    {
    }
}
