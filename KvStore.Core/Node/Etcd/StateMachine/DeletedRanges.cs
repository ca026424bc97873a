using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// Says where the dropped rows of the history have deleted keys, so that a watch elsewhere can resume without them. It is
/// the system record 'd'.
/// <code>u64 first, u64 end, then for each range: bytes16 start, bytes16 end, u64 revision of its last deletion</code>
/// </summary>
/// <remarks>
/// The ranges cover every deleted key. When there are too many, the neighbours with the longest common prefix are joined. So a
/// busy directory becomes one range, and an error only ever cancels a watch.
/// </remarks>
/// <param name="First">The first revision that it covers.</param>
/// <param name="End">The first revision that it does not cover.</param>
/// <param name="Ranges">Sorted and disjoint.</param>
internal sealed record DeletedRanges(long First, long End, List<(KeyRange Keys, long Revision)> Ranges)
{
    public const int MaxRanges = 256;

    /// <summary>A longer key counts as the prefix of this length.</summary>
    private const int MaxKeyBytes = 128;

    public static byte[] Key { get; } = "d"u8.ToArray();

    /// <summary>Returns a summary that covers no revision yet.</summary>
    public static DeletedRanges At(long revision) => new(revision, revision, []);

    /// <summary>Whether it proves that no revision from one up to another has deleted a key of a range.</summary>
    public bool Excludes(KeyRange keys, long first, long end) =>
        First <= first && end <= End && !Ranges.Exists(range => range.Revision >= first && range.Keys.Overlaps(keys));

    public static IEnumerable<(KeyRange Keys, long Revision)> DeletionsIn(IEnumerable<HistoryChange> changes) =>
        changes.Where(change => change.Record.IsDeletion).Select(change => (RangeOf(change.Key), change.Record.ModRevision));

    /// <summary>Adds the deletions of the next revisions.</summary>
    public DeletedRanges With(IEnumerable<(KeyRange Keys, long Revision)> deletions, long end)
    {
        var sorted = Ranges.Concat(deletions).OrderBy(range => range.Keys.Start, KeyComparer.Instance).ToList();
        var disjoint = Join(sorted, (last, at) => last.Overlaps(sorted[at].Keys));
        var closest = Enumerable.Range(1, Math.Max(0, disjoint.Count - 1))
            .OrderByDescending(at => disjoint[at - 1].Keys.Start.Span.CommonPrefixLength(disjoint[at].Keys.Start.Span))
            .Take(disjoint.Count - MaxRanges).ToHashSet();
        return new DeletedRanges(First, end, Join(disjoint, (_, at) => closest.Contains(at)));
    }

    /// <exception cref="WireException">Truncated.</exception>
    public static DeletedRanges Decode(ReadOnlySpan<byte> value)
    {
        var reader = new WireReader(value);
        var summary = new DeletedRanges((long)reader.ReadUInt64(), (long)reader.ReadUInt64(), []);
        while (reader.Remaining > 0)
            summary.Ranges.Add((new KeyRange(reader.ReadBytes16().ToArray(), reader.ReadBytes16().ToArray()), (long)reader.ReadUInt64()));
        return summary;
    }

    public void Encode(ref WireWriter writer)
    {
        writer.UInt64((ulong)First);
        writer.UInt64((ulong)End);
        foreach (var (keys, revision) in Ranges)
        {
            writer.Bytes16(keys.Start.Span);
            writer.Bytes16(keys.End.Span);
            writer.UInt64((ulong)revision);
        }
    }

    private static KeyRange RangeOf(byte[] key) => key.Length <= MaxKeyBytes ? KeyRange.OfKey(key) : KeyRange.OfPrefix(key.AsSpan(0, MaxKeyBytes));

    /// <param name="continues">Tells whether the range at a position becomes part of the one before it.</param>
    private static List<(KeyRange Keys, long Revision)> Join(List<(KeyRange Keys, long Revision)> sorted, Func<KeyRange, int, bool> continues)
    {
        var joined = new List<(KeyRange Keys, long Revision)>();
        for (var at = 0; at < sorted.Count; at++)
        {
            var (keys, revision) = sorted[at];
            if (joined is [.., var last] && continues(last.Keys, at))
            {
                var end = KeyComparer.Instance.Compare(last.Keys.End, keys.End) > 0 ? last.Keys.End : keys.End;
                joined[^1] = (last.Keys with { End = end }, Math.Max(last.Revision, revision));
            }
            else joined.Add(sorted[at]);
        }

        return joined;
    }
}
