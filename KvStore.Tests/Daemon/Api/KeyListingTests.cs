using CsCheck;
using KvStore.Core.Node.Requests.Data;
using KvStore.Daemon.Api.Routes;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Api;

[TestFixture]
internal sealed class KeyListingTests
{
    private static readonly Gen<byte> s_letter = Gen.Int[0, 3].Select(i => (byte)"\0/0\xff"[i]);

    [Test]
    public void Its_pages_equal_a_folding_of_all_live_keys_wherever_scans_end() =>
        Gen.Select(Gen.Select(s_letter.Array[1, 4], Gen.Bool).Array[0, 60], s_letter.Array[0, 1], s_letter.Array[0, 2], Gen.UInt[1, 5], Gen.Int[1, 7]).Sample(
            (stored, prefix, delimiter, limit, looks) =>
            {
                (byte[] Key, bool IsLive)[] store =
                    [.. stored.DistinctBy(entry => Convert.ToHexString(entry.Item1)).OrderBy(entry => (ReadOnlyMemory<byte>)entry.Item1, KeyComparer.Instance)];
                var lines = new List<string>();
                for (byte[]? next = []; next is not null;)
                {
                    var listing = new KeyListing(new ScanRequest { Prefix = prefix, Start = next, LimitRecords = limit }, delimiter);
                    while (listing.NextScan is { } scan) listing.Add(scan, Scan(store, scan, looks));
                    listing.Lines.Count.ShouldBeLessThanOrEqualTo((int)limit);
                    lines.AddRange(listing.Lines.Select(line => Convert.ToHexString((line.IsFolded ? line.CommonPrefix : line.Record.Key).Span)));
                    next = listing.Next;
                }

                lines.ShouldBe(store.Where(entry => entry.IsLive && entry.Key.StartsWith(prefix)).Select(entry => Folded(entry.Key)).Distinct());

                string Folded(byte[] key) => Convert.ToHexString(delimiter.Length > 0 && key.AsSpan(prefix.Length).IndexOf(delimiter) is >= 0 and var at
                    ? key[..(prefix.Length + at + delimiter.Length)]
                    : key);
            }, iter: 2_000);

    [Test]
    public void A_large_folder_costs_one_scan()
    {
        (byte[], bool)[] store =
            [.. Enumerable.Range(0, 3 * 1_000).Select(i => (new[] { (byte)(i / 1_000), (byte)'/', (byte)(i % 1_000 >> 8), (byte)i }, true))];
        var (listing, scans) = (new KeyListing(new ScanRequest(), [(byte)'/']), 0);
        for (; listing.NextScan is { } scan; scans++) listing.Add(scan, Scan(store, scan, looks: 1_000));
        (listing.Lines.Count, scans).ShouldBe((3, 4));
    }

    /// <param name="looks">How many keys a page looks at, deleted ones included.</param>
    private static ScanPage Scan((byte[] Key, bool IsLive)[] store, ScanRequest scan, int looks)
    {
        var rest = store.Where(entry => entry.Key.StartsWith(scan.Prefix.Span) && entry.Key.SequenceCompareTo(scan.Start.Span) >= 0).ToList();
        var seen = rest.Take(Math.Min(looks, (int)scan.LimitRecords)).ToList();
        return new ScanPage
        {
            Records = [.. seen.Where(entry => entry.IsLive).Select(entry => new ScanRecord(entry.Key, default, default, null))],
            More = seen.Count < rest.Count,
            Cursor = seen.Count < rest.Count ? ScanCursor.After(scan, seen[^1].Key) : default,
        };
    }
}
