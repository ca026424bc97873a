using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage.Compaction;

/// <summary>What one partition contributes to a flush.</summary>
/// <param name="Tables">Its frozen memtables, newest first, each with a reference. Empty if the applied entries wrote nothing.</param>
/// <param name="State">The applied state at the time of freezing.</param>
internal sealed record FrozenPart(
    PartitionStore Store, Generation Generation, PartitionMemTable[] Tables, AppliedState State, byte[] Configuration, LogIndex GcHorizon)
{
    public long Bytes => Tables.Sum(table => table.Bytes);
}
