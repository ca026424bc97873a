namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes by which a scan skips a live key, or shows half a batch.</summary>
internal static class ScanBugs
{
    private const string DeadRanges = "KvStore.Core/Storage/Iteration/DeadRanges.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("dead-range-joins-over-gap", "only dead ranges that touch are joined",
            new PlantedEdit(DeadRanges, "last.End.AsSpan().SequenceEqual(range.Start)", "true"))
        {
            Story = "DeadRangeTests",
        },
        new("dead-range-split-keeps-key", "the halves of a split dead range leave out the new key",
            new PlantedEdit(DeadRanges, "[.. key, 0]", "key.ToArray()"))
        {
            Story = "DeadRangeTests",
        },
        new("dead-range-covers-too-much", "a scan skips its seek only if a dead range reaches to its end",
            new PlantedEdit(DeadRanges, "range.End.AsSpan().SequenceCompareTo(end) >= 0", "true"))
        {
            Story = "DeadRangeTests",
        },
        new("filter-trusted-in-old-table", "a listing asks a filter only for the prefixes that its table announces",
            new PlantedEdit("KvStore.Core/Storage/Table/TableReader.cs", "Math.Min(prefixes.Length, _footer.PrefixDepth)", "prefixes.Length"))
        {
            Story = "A_prefix_is_found_in_the_tables_of_a_release",
        },
        new("listing-passes-its-moment", "a range takes no change beyond the index of the other ranges",
            new PlantedEdit("KvStore.Protocol/Client/Listing/RangeCopy.cs",
                "change.Record.Revision.Index <= through", "true"))
        {
            Story = "No_page_and_no_copy_shows_half_a_batch",
        },
    ];
}
