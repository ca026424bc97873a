using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Counts the work of the commit path, which a benchmark cannot tell from its noise.</summary>
internal sealed class PutCostTests
{
    private const int Puts = 500;

    /// <summary>The frames are two appends and their replies. Idle partitions share their commit notices.</summary>
    [Test]
    public void A_strong_put_needs_four_frames_and_three_syncs([Values(1, Puts)] int keys)
    {
        using var cluster = new SimCluster(1).Led(12_000_000_000);
        var (frames, syncsBefore) = (0.0, Syncs());
        cluster.Network.Sent = (_, type, _) => frames += type == PeerFrame.Heartbeat ? 0 : 1;
        for (var put = 0; put < Puts; put++)
        {
            var key = $"k{put % keys}";
            cluster.Await(cluster.Put(cluster.LeaderOf(key), key, "v", WriteMode.Strong))
                .Type.ShouldBe(FrameType.WriteReply);
        }

        (frames / Puts).ShouldBeInRange(3, 4.1);
        ((Syncs() - syncsBefore) / Puts).ShouldBeInRange(2, 3);

        double Syncs() => cluster.Hosts.Sum(host => host.Disk.Count(DiskCall.DataSync));
    }
}
