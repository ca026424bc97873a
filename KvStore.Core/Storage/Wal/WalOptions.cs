namespace KvStore.Core.Storage.Wal;

internal sealed class WalOptions
{
    /// <summary>The size of a segment file in bytes, a multiple of 4,096. A submission that does not fit gets its own, larger segment.</summary>
    public int SegmentBytes { get; init; } = 64 << 20;

    /// <summary>The log keeps segments for followers that catch up, until it is larger than this, in bytes.</summary>
    public long RetentionBytes { get; init; } = 1L << 30;

    /// <summary>A batch ends before it would exceed this many bytes. A larger submission still goes in one batch.</summary>
    public int MaxBatchBytes { get; init; } = 1 << 20;

    /// <summary>How long the writer must be idle before it notes, without a sync, what is durable.</summary>
    public long IdleMarkDelayNs { get; init; } = 20_000_000;
}
