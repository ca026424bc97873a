using KvStore.Core.Primitives;
using KvStore.Daemon.Api.Routes;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Api;

internal sealed class PageHistoryTests
{
    [Test]
    public void A_base_and_its_delta_give_the_page([Values(2, 10, 200)] int keys)
    {
        var (random, history) = (new Prng((ulong)keys), new PageHistory());
        var readings = new List<(string Tag, SortedDictionary<byte, ulong> Page)>();
        var page = new SortedDictionary<byte, ulong>();
        for (ulong index = 1; index < 120; index++)
        {
            for (var i = random.Next(4); i > 0; i--) page[(byte)random.Next(keys)] = index;
            for (var i = random.Next(4); i > 0; i--) page.Remove((byte)random.Next(keys));
            var listing = ListingOf(page);
            var tag = listing.Hash();
            history.Add(tag, listing.Lines);

            foreach (var (earlier, records) in readings.TakeLast(10).Where(reading => reading.Tag != tag))
            {
                var (copy, delta) = (new SortedDictionary<byte, ulong>(records), history.Since(earlier).ShouldNotBeNull());
                foreach (var (key, line) in delta)
                {
                    if (line is { } at) copy[key.Span[0]] = listing.Lines[at].Revision.Index;
                    else copy.Remove(key.Span[0]).ShouldBeTrue();
                }

                copy.SequenceEqual(page).ShouldBeTrue();
                delta.Select(change => change.Key.Span[0]).ShouldBe(
                    page.Except(records).Concat(records.Except(page)).Select(record => record.Key).Distinct().Order());
            }

            readings.Add((tag, new SortedDictionary<byte, ulong>(page)));
        }
    }

    [Test]
    public void Old_readings_are_forgotten()
    {
        var history = new PageHistory();

        for (ulong index = 1; index <= 1_000; index++) history.Add($"{index}", ListingOf(new() { [1] = index }).Lines);

        history.Since("900").ShouldBeNull();
        history.Since("950").ShouldNotBeNull().Count.ShouldBe(1);
        history.Bytes.ShouldBeInRange(1, 20_000);
    }

    private static KeyListing ListingOf(SortedDictionary<byte, ulong> page)
    {
        var records = page.Select(record =>
            new ScanRecord(new[] { record.Key }, default, new WireRevision(1, record.Value, 1, 1), null));
        return new KeyListing(new ScanRequest { Listing = new() }, new ScanPage { Records = [.. records] });
    }
}
