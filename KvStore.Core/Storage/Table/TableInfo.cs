namespace KvStore.Core.Storage.Table;

/// <summary>What the manifest says about a table.</summary>
/// <param name="Smallest">The first storage key in it.</param>
/// <param name="Largest">The last storage key in it.</param>
internal sealed record TableInfo(ulong FileNumber, long Bytes, long Records, byte[] Smallest, byte[] Largest)
{
    /// <summary>
    /// The key range of each partition. Null after a restart, because the manifest does not store it.
    /// </summary>
    public KeyRuns? Runs { get; init; }

    public bool Covers(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Smallest) >= 0 && key.SequenceCompareTo(Largest) <= 0;

    /// <summary>Whether the table may have keys between these two (inclusive).</summary>
    public bool Overlaps(ReadOnlySpan<byte> smallest, ReadOnlySpan<byte> largest) =>
        largest.SequenceCompareTo(Smallest) >= 0 && smallest.SequenceCompareTo(Largest) <= 0;
}
