using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Daemon.Ctl.Documents;

/// <summary>Clusters in different states of health.</summary>
internal static class HealthSamples
{
    public static ClusterHealth Healthy => Third(view => view);

    /// <summary>The third node is down and the first leads what was its.</summary>
    public static ClusterHealth Degraded
    {
        get
        {
            var topology = Samples.Topology(Liveness.Down);
            int[] orphans = [.. Enumerable.Range(0, 16).Where(p => topology.Leaders[p] == 3)];
            return new(topology, [Samples.Answering(topology, 1, orphans), Samples.Answering(topology, 2), Samples.Silent(topology, 3)]);
        }
    }

    /// <summary>Only the first node answers; the cluster of the others is gone.</summary>
    public static ClusterHealth Critical
    {
        get
        {
            var topology = Samples.Topology(Liveness.Down);
            topology = topology with { Members = [topology.Members[0], topology.Members[1] with { Liveness = Liveness.Down }, topology.Members[2]] };
            return new(topology, [Samples.Answering(topology, 1), Samples.Silent(topology, 2), Samples.Silent(topology, 3)]);
        }
    }

    /// <summary>The first node continues alone after a forced recovery. An empty kvd runs already where one of the lost nodes was.</summary>
    public static ClusterHealth Lost
    {
        get
        {
            var topology = Samples.Topology(Liveness.Down);
            topology = topology with
            {
                Members =
                    [topology.Members[0], .. topology.Members.Skip(1).Select(member => member with { State = MemberState.Vacant, Liveness = Liveness.Down })],
                Leaders = [.. Enumerable.Repeat<ushort>(1, 16)],
            };
            var first = Samples.Answering(topology, 1, [.. Enumerable.Range(0, 16)]);
            first = first with
            {
                Status = first.Status! with
                {
                    Undecided = [.. Enumerable.Range(0, 16).Select(i => (ushort)i)],
                    Moves = [.. Enumerable.Range(0, 16).Select(
                        i => new PartitionMove { Partition = (ushort)i, Voters = [1], Obstacle = MoveObstacle.NodeIsDown, WaitsFor = 2 })],
                },
            };
            return new(
                topology, [first, new MemberAnswer(topology.Members[1], new StatusReply { State = NodeState.NotInitialized }), Samples.Silent(topology, 3)]);
        }
    }

    /// <summary>All nodes run on old copies of their disks.</summary>
    public static ClusterHealth StandingStill
    {
        get
        {
            var topology = Samples.Topology(Liveness.Unknown);
            topology = topology with { Members = [.. topology.Members.Select(member => member with { Liveness = Liveness.Down })], Leaders = new ushort[16] };
            return new(topology, [.. topology.Members.Select(member => new MemberAnswer(member, new StatusReply
            {
                Node = member.Node, State = NodeState.StandingStill, Standstill = "another node knows of writes or votes that this one has lost",
            }))]);
        }
    }

    /// <summary>The third node was away and has not got everything yet.</summary>
    public static ClusterHealth CatchingUp => Third(view => view with { Behind = 5, BehindEntries = 25_000, BehindBytes = 6 << 20, BehindMs = 12_000 });

    /// <summary>A fourth node joins. One of its sixteen replicas is there, and half of another. The first node leads them all.</summary>
    public static ClusterHealth Moving
    {
        get
        {
            var topology = Samples.Topology();
            topology = topology with
            {
                Members = [.. topology.Members, new TopologyMember(4, "n4", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Up)],
                Replicas = [.. Enumerable.Repeat<ushort[]>([1, 2, 4], 16).SelectMany(three => three)],
                Leaders = [.. Enumerable.Repeat<ushort>(1, 16)],
                Operations = [Samples.Joining],
            };
            var moves = Enumerable.Range(1, 15).Select(partition => new PartitionMove
            {
                Partition = (ushort)partition,
                Voters = [1, 2, 3],
                Bytes = 1000,
                CopiedBytes = partition == 1 ? 500u : 0,
                Obstacle = MoveObstacle.Copying,
                WaitsFor = 4,
            });
            var first = Samples.Answering(topology, 1);
            return new(topology, [
                first with { Status = first.Status! with { Moves = [.. moves] } },
                .. new ushort[] { 2, 3, 4 }.Select(node => Samples.Answering(topology, node))]);
        }
    }

    /// <summary>Nodes that answer 1,200 reads and 300 writes a second each, for so long. The third node was restarted a moment ago.</summary>
    public static ClusterHealth Busy(uint seconds)
    {
        var topology = Samples.Topology();
        return new(topology, [.. topology.Members.Select(member => Samples.Answering(topology, member.Node)).Select(answer => answer with
        {
            Status = answer.Status! with
            {
                BootId = answer.Member.Node == 3 ? seconds : 1,
                UptimeMs = 1_000 * seconds,
                Counts = new RequestCounts(1_200 * seconds, 300 * seconds, 2 * seconds),
                Traffic = answer.Member.Node == 2 ? Traffic.None : new Traffic { MedianUs = 110, P99Us = 4_100 },
            },
        })]);
    }

    /// <summary>Nodes that work, but not as they should be kept.</summary>
    public static ClusterHealth Neglected => Third(view => view, status => status with
    {
        FreeBytes = 700 << 20,
        ReserveBytes = 256 << 20,
        FsyncP95Us = 35_000,
        SkewMs = -1_200,
        NewestSnapshotMs = (ulong)Samples.WallMs - (100 * 3_600_000),
        Backup = new BackupReport((ulong)Samples.WallMs - 900_000, 900_000, IsInconsistent: true, HasIncrements: true),
    });

    /// <summary>The third node lives, but not for kvctl.</summary>
    public static ClusterHealth OneSilent
    {
        get
        {
            var topology = Samples.Topology();
            return new(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Silent(topology, 3)]);
        }
    }

    /// <summary>All nodes are up, and the partitions that the third led have no primary.</summary>
    public static ClusterHealth Electing
    {
        get
        {
            var topology = Samples.Topology();
            topology = topology with { Leaders = [.. topology.Leaders.Select(leader => leader == 3 ? (ushort)0 : leader)] };
            return new(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Answering(topology, 3)]);
        }
    }

    /// <summary>
    /// All three answer. The first two see the third as <paramref name="seen"/> says, and it says of itself what <paramref name="itself"/> makes of it.
    /// </summary>
    public static ClusterHealth Third(Func<PeerView, PeerView> seen, Func<StatusReply, StatusReply>? itself = null)
    {
        var topology = Samples.Topology();
        var answers = Enumerable.Range(1, 3).Select(node => Samples.Answering(topology, (ushort)node)).ToArray();
        for (var i = 0; i < 2; i++)
        {
            var status = answers[i].Status!;
            answers[i] = answers[i] with { Status = status with { Peers = [.. status.Peers.Select(view => view.Node == 3 ? seen(view) : view)] } };
        }

        if (itself is not null) answers[2] = answers[2] with { Status = itself(answers[2].Status!) };
        return new(topology, answers);
    }
}
