using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage.Compaction;

/// <summary>What one partition contributes to a flush.</summary>
/// <param name="Table">Its frozen memtable, with a reference. Null if the applied entries wrote nothing.</param>
/// <param name="State">The applied state at the time of freezing.</param>
internal sealed record FrozenPart(
    PartitionStore Store, Generation Generation, PartitionMemTable? Table, AppliedState State, byte[] Configuration, LogIndex GcHorizon);
