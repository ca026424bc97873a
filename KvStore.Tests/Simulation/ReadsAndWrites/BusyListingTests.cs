using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>A listing at one moment, while a key changes by more bytes than the reader takes.</summary>
internal sealed class BusyListingTests
{
    [Test]
    public void Each_page_brings_only_the_last_change_of_a_busy_key()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { PollReplyBytes = 3_000 }).Led();
        for (var i = 0; i < 20; i++) cluster.BodyOf(cluster.Put(1, $"{{s}}/m{i}", new string('v', 1_000)));
        var range = new ScanRequest { Prefix = "{s}/"u8.ToArray() };
        var listing = new MomentListing([range], new ushort[16], new ListingMemory(MomentScan.MaxBytes));
        var partition = listing.Partitions.Single();
        var last = "";
        for (var polls = 0; !partition.IsComplete; polls++)
        {
            polls.ShouldBeLessThan(30);
            for (var i = 0; i < 5; i++) cluster.BodyOf(cluster.Put(1, "{s}/a", last = $"{polls}.{i}".PadRight(1_000)));
            var reply = cluster.Send(cluster.LeaderOf("{s}/a"), FrameType.Changes, partition.Poll.Encode);
            partition.OnReply(ChangesReply.Decode(cluster.BodyOf(reply)));
        }

        var records = listing.End().Single().ToList();
        (records.Count, System.Text.Encoding.UTF8.GetString(records[0].Value.Span)).ShouldBe((21, last));
    }
}
