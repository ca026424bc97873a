using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Runs one <see cref="MomentListing"/> after the other, as `export` and `exec` do.</summary>
internal static class SimListings
{
    /// <param name="judge">Gets the records of all ranges, after each listing that has succeeded.</param>
    public static void Repeat(SimLink link, ScanRequest[] ranges, Action<IEnumerable<ScanRecord>> judge)
    {
        var listing = new MomentListing(ranges, new ushort[16], new ListingMemory(MomentScan.MaxBytes));
        var (left, hasFailed) = (listing.Partitions.Count, false);
        foreach (var partition in listing.Partitions) Poll(partition);

        void Poll(PartitionListing partition) =>
            link.Send(link.AnyNode(), FrameType.Changes, partition.Poll.Encode, 2_000, (body, _) =>
            {
                try
                {
                    if (body is null) partition.Node = 0;
                    else partition.OnReply(ChangesReply.Decode(body));
                }
                catch (KvException outrun) when (outrun.Code == KvError.Overloaded)
                {
                    hasFailed = true;
                }

                var pauseMs = partition.Node == 0 ? 100 : 5;
                if (!hasFailed && !partition.IsComplete) link.After(pauseMs, () => Poll(partition));
                else if (--left == 0) End();
            });

        void End()
        {
            link.After(100, () => Repeat(link, ranges, judge));
            if (hasFailed) return;
            var records = listing.End().SelectMany(range => range).ToList();
            var keys = records.ConvertAll(record => record.Key);
            keys.ShouldBe(keys.Distinct(KeyComparer.Instance).Order(KeyComparer.Instance));
            judge(records);
        }
    }
}
