using CsCheck;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Etcd;

/// <summary>Holds the sets and tables of the latches against a comparison of all pairs.</summary>
internal sealed class KeySetTests
{
    private static readonly Gen<byte[]> s_key = Gen.Byte[0, 3].Array[2, 4];

    private static readonly Gen<KeyRange[]> s_ranges = Gen.Select(Gen.Int[0, 15], s_key, s_key, RangeOf).Array[0, 14];

    [Test]
    public void A_set_contains_the_keys_of_its_ranges() => s_ranges.Select(s_key).Sample((ranges, key) =>
    {
        var (set, counts) = (new KeySet(ranges), new KeyCounts());
        counts.Add(set, 1);
        set.Contains(key, counts.Has(key)).ShouldBe(ranges.Any(range => range.Contains(key)));
    }, iter: 3_000);

    [Test]
    public void Sets_overlap_if_two_of_their_ranges_do() => s_ranges.Array[3].Sample(ranges =>
    {
        var (own, earlier, gone) = (new KeySet(ranges[0]), new KeySet(ranges[1]), new KeySet(ranges[2]));
        var overlaps = ranges[0].Any(a => ranges[1].Any(b => !a.IsEmpty && !b.IsEmpty && a.Overlaps(b)));
        var counts = new KeyCounts();
        counts.Add(gone, 1);
        counts.Add(earlier, 1);
        own.Overlaps(earlier, counts.HasAny(own)).ShouldBe(overlaps);
        counts.Add(gone, -1);
        own.Overlaps(earlier, counts.HasAny(own)).ShouldBe(overlaps);
        counts.Add(earlier, -1);
        counts.HasAny(own).ShouldBeFalse();
    }, iter: 3_000);

    [Test]
    public void The_last_unapplied_write_of_a_set_is_found() =>
        Gen.Select(s_key.Array[0, 12].Array[8], s_key.Array[0, 6], Gen.Int[0, 8]).Sample((log, read, applied) =>
        {
            var unapplied = new UnappliedKeys();
            foreach (var (at, keys) in log.Index())
                foreach (var key in keys) unapplied.Add(new LogIndex((ulong)at + 1), key);
            unapplied.Forget(new LogIndex((ulong)applied));
            var last = 1 + Array.FindLastIndex(log, keys => keys.Any(a => read.Any(b => a.SequenceEqual(b))));
            var found = unapplied.LastWriteOf(new KeySet(read.Select(key => KeyRange.OfKey(key))));
            found.Value.ShouldBe(last > applied ? (ulong)last : 0);
        }, iter: 1_000);

    private static KeyRange RangeOf(int kind, byte[] key, byte[] end) => kind switch
    {
        0 => new KeyRange(key, end),
        1 or 2 => KeyRange.OfPrefix(key),
        _ => KeyRange.OfKey(key),
    };
}
