using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>Takes the records of one entry: the <see cref="PartitionStore"/> itself, or a <see cref="StagedEntry"/>.</summary>
internal interface IRecordWriter
{
    /// <inheritdoc cref="PartitionStore.Put(LogIndex, ReadOnlySpan{byte}, ReadOnlySpan{byte}, in RecordInfo)"/>
    void Put(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info);

    /// <inheritdoc cref="PartitionStore.PutSystem"/>
    void PutSystem(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info);
}
