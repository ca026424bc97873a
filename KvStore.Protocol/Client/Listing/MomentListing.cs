using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Listing;

/// <summary>The listings of all partitions that some ranges touch, and their result. It has no I/O.</summary>
internal sealed class MomentListing
{
    private readonly IReadOnlyList<ScanRequest> _ranges;

    /// <param name="ranges">Their prefix, start, end and "keys only" count.</param>
    /// <param name="primaries">The primary of each partition of the cluster, or 0 where it is unknown.</param>
    public MomentListing(IReadOnlyList<ScanRequest> ranges, IReadOnlyList<ushort> primaries, ListingMemory memory)
    {
        _ranges = ranges;
        Partitions =
        [
            .. from range in ranges.Distinct<ScanRequest>(ReferenceEqualityComparer.Instance)
               from partition in PartitionsOf(range, primaries.Count)
               group new RangeCopy(range, partition, memory) by partition into copies
               select new PartitionListing(copies.Key, primaries.Count, [.. copies]) { Node = primaries[copies.Key] },
        ];
    }

    public IReadOnlyList<PartitionListing> Partitions { get; }

    /// <summary>Returns the range that has only one key.</summary>
    public static ScanRequest RangeOf(ReadOnlyMemory<byte> key) =>
        new() { Prefix = key, End = (byte[])[.. key.Span, 0] };

    /// <summary>Returns the records of each range in key order. All partitions must be complete.</summary>
    public IEnumerable<ScanRecord>[] End()
    {
        var runs = (
            from partition in Partitions
            from copy in partition.Copies
            from run in copy.End()
            select (copy.Range, Run: (run, partition.TimeMs)))
            .ToLookup(each => (object)each.Range, each => each.Run, ReferenceEqualityComparer.Instance);
        return [.. _ranges.Select(range => RunMerge.Of([.. runs[range]]))];
    }

    private static IEnumerable<ushort> PartitionsOf(ScanRequest range, int partitions) =>
        KeyPartition.HasTag(range.Prefix.Span)
        || (range.End.Span is [.. var key, 0] && key.SequenceEqual(range.Prefix.Span))
            ? [KeyPartition.Of(range.Prefix.Span, partitions)]
            : Enumerable.Range(0, partitions).Select(number => (ushort)number);
}
