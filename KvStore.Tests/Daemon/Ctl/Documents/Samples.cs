using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Load;
using KvStore.Daemon.Measurement;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Daemon.Ctl.Documents;

/// <summary>Values for the golden documents.</summary>
internal static class Samples
{
    public const long WallMs = 1_795_360_000_123;

    public static readonly UInt128 ClusterId = UInt128.Parse("5f0c9e1d2b3a49788695a4b3c2d1e0f1", System.Globalization.NumberStyles.AllowHexSpecifier, null);

    public static WireRevision Revision => new(7, 318, ((ulong)WallMs << 16) | 2, 1);

    public static byte[] Key => "user/42"u8.ToArray();

    public static ChangesRound Round()
    {
        var round = new ChangesRound("user/"u8.ToArray(), partitions: 1, positions: null);
        KeyChange put = new(ChangeKind.Put, new(Key, "v"u8.ToArray(), Revision, WallMs + 5_000));
        KeyChange delete = new(ChangeKind.Delete, new(Key, default, Revision, null));
        PartitionChanges news =
            new() { Position = new(0, 1, 318), BeginsListing = true, TimeMs = WallMs, Changes = [put, delete] };
        round.OnReply(round.TakePolls()[0], new() { Node = 1, TimeMs = WallMs, Partitions = [news] });
        return round;
    }

    public static WriteResult StrongWrite => new()
    {
        Outcome = Outcome.Applied,
        Requested = WriteMode.Strong,
        Achieved = WriteMode.Strong,
        Revision = Revision,
        Partition = 17,
        Primary = 1,
        AckedBy = default(NodeList).With(1).With(3),
    };

    public static KeptConflict Conflict => new(new ConflictId(5, 318, 0), new Conflict
    {
        Reason = ConflictReason.Superseded,
        Ticks = (ulong)(WallMs - 1000) << 16,
        Node = 3,
        Winner = Revision,
        Key = Key,
        Value = "lost"u8.ToArray(),
    });

    public static ClusterOperation Joining => new()
    {
        Id = 12,
        Kind = OperationKind.Join,
        StartedMs = (ulong)WallMs,
        Node = 4,
        Name = "n4",
        Replicas = 16,
        Bytes = 3 << 20,
    };

    public static ClusterOperation Replaced => Joining with
    {
        Id = 9,
        Kind = OperationKind.Replace,
        Result = OperationResult.Done,
        EndedMs = (ulong)WallMs + 38_000,
        Node = 2,
        Name = "old",
        Successor = 3,
        SuccessorName = "n3",
    };

    public static ChangeReply Change => new()
    {
        Version = 12,
        Operation = Joining,
        Ended = [Joining with { Id = 11, Kind = OperationKind.Leave }],
        Replicas = 16,
        AllReplicas = 48,
        Bytes = 3 << 20,
    };

    public static RecoverReply Recovery => new()
    {
        PartitionCount = 16,
        Partitions = [new RecoveredPartition(0, "n1", (ulong)WallMs), new RecoveredPartition(7, "n1", 0)],
        Vacant = ["n2", "n3"],
    };

    public static ReadResult LocalRead => new()
    {
        Found = true,
        Value = "v"u8.ToArray(),
        Revision = Revision,
        Achieved = ReadConsistency.Local,
        ServedBy = 2,
        Partition = 17,
        StalenessMs = 38,
    };

    /// <summary>Three nodes, sixteen partitions, each led by the head of its preference list.</summary>
    public static TopologyReply Topology(Liveness third = Liveness.Up)
    {
        ushort[][] orders = [[1, 2, 3], [2, 3, 1], [3, 1, 2]];
        var replicas = Enumerable.Range(0, 16).SelectMany(p => orders[p % 3]).ToArray();
        return new TopologyReply
        {
            ClusterId = ClusterId,
            Version = 12,
            PartitionCount = 16,
            Replicas = replicas,
            Leaders = [.. Enumerable.Range(0, 16).Select(p => orders[p % 3][0])],
            Members =
            [
                new TopologyMember(1, "n1", "127.0.0.1:7400", "a", 1, MemberState.Active, Liveness.Up),
                new TopologyMember(2, "n2", "127.0.0.1:7410", "b", 1, MemberState.Active, Liveness.Up),
                new TopologyMember(3, "n3", "127.0.0.1:7420", "c", 1, MemberState.Active, third),
            ],
        };
    }

    /// <summary>The answer of a node that leads what the topology says it leads, and finds nothing wrong with the others that are up there.</summary>
    public static MemberAnswer Answering(TopologyReply topology, ushort node, params int[] alsoLeads)
    {
        return new MemberAnswer(Member(topology, node), new StatusReply
        {
            Node = node,
            State = NodeState.Up,
            TopologyVersion = topology.Version,
            UptimeMs = 3_600_000,
            Leaders = [.. topology.Leaders.Select((leader, partition) => alsoLeads.Contains(partition) ? node : leader)],
            DataBytes = 1_234_567,
            WalBytes = 67_108_864,
            FsyncP95Us = 210,
            SkewMs = -1,
            Watchers = 40,
            Leases = 2,
            BuildVersion = "0.1.0",
            Peers = [.. topology.Members.Where(m => m.Node != node).Select(m => new PeerView { Node = m.Node, IsHeard = m.Liveness == Liveness.Up })],
        });
    }

    public static MemberAnswer Silent(TopologyReply topology, ushort node) => new(Member(topology, node), Status: null, "connection refused");

    public static LeaseInfo[] Leases =>
    [
        new() { Id = 81, Name = "jobs/lock"u8.ToArray(), TtlMs = 15_000, RemainingMs = 13_200, Keys = 1, Fence = 1_177_000, Value = "h1 \e[2J"u8.ToArray() },
        new() { Id = 4_711, Name = "web"u8.ToArray(), TtlMs = 600_000, RemainingMs = 480_000, Keys = 12 },
    ];

    public static ExplainReply Explain => new()
    {
        Hash = 0x1122334455667788,
        Partition = 17,
        PartitionCount = 256,
        RingPosition = 0x00ab000000000001,
        Leader = 1,
        Replicas =
        [
            new ExplainReplica
            {
                Node = 1, Name = "n1", Zone = "a", Reachable = true, Role = ReplicaRole.Primary, LeaderKnown = true, Term = 7,
                AppliedIndex = 318, LastIndex = 318, CommitIndex = 318, Found = true, Revision = Revision, StalenessMs = 3,
            },
            new ExplainReplica
            {
                Node = 2, Name = "n2", Zone = "b", Reachable = true, Role = ReplicaRole.Replica, LeaderKnown = true, Term = 7,
                AppliedIndex = 317, LastIndex = 318, CommitIndex = 317, Tombstone = true, Revision = Revision with { Index = 300 }, StalenessMs = 41,
                DetachedWrites = 2,
            },
            new ExplainReplica { Node = 3, Name = "n3", Zone = "c", Reachable = true, Reason = "has halted: a table is damaged" },
        ],
        LocalRead = new(true, "n1 answers"),
        QuorumRead = new(true, "n1 leads and 2 of 3 replicas are up"),
        StrongWrite = new(false, "a reason"),
        FastWrite = new(true, "another reason"),
    };

    public static BenchResult Bench
    {
        get
        {
            var latencies = new LatencyHistogram();
            for (var i = 1; i <= 1000; i++) latencies.Record(i * 1_000_000);
            var errors = new Dictionary<string, long> { ["overloaded"] = 3, ["no_quorum"] = 12 };
            var plan = new LoadPlan
            {
                Loops = 64,
                Connections = 16,
                Rate = 50_000,
                Ops = 200_000,
                Duration = TimeSpan.MaxValue,
                Mix = new OperationMix(1, 1),
                Keys = 100_000,
                ValueSize = 256,
                Zipf = 0,
                Write = WriteOptions.Strong,
                Read = ReadOptions.Quorum,
            };
            return new BenchResult(plan, 200_000, TimeSpan.FromSeconds(4.1), latencies, errors, 0.2101);
        }
    }

    private static TopologyMember Member(TopologyReply topology, ushort node) => topology.Members.Single(m => m.Node == node);
}
