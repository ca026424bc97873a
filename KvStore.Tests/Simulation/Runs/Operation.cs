namespace KvStore.Tests.Simulation.Runs;

/// <summary>What clients do.</summary>
internal enum Operation
{
    StrongPut,
    FastPut,
    PutIfAbsent,
    PutIfRevision,
    StrongDelete,
    FastDelete,
    DeleteIfRevision,
    PutForAWhile,

    /// <summary>Strong puts of several keys; of those of one partition all take effect or none.</summary>
    BatchPut,

    /// <summary>The same with fast puts.</summary>
    FastBatchPut,
    QuorumGet,

    /// <summary>A default, local or nearest read; so with all that are called local.</summary>
    LocalGet,

    /// <summary>A local get that must not be older than what the client has written or read.</summary>
    LocalGetAtLeast,
    /// <summary>A quorum get of several keys from any partitions.</summary>
    QuorumGetOfMany,

    /// <summary>The same, where some keys must not be older than the client knows.</summary>
    LocalGetOfMany,
    QuorumScan,
    LocalScan,
}
