using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Tests.Simulation.Coordination;
using Shouldly;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Three nodes with history on, and the checks of the random runs. Links are slow, so that a scripted test can act within a commit.</summary>
internal sealed class EtcdScene : IDisposable
{
    private const long NsPerMs = 1_000_000;
    private const string Tag = "{etcd}";

    private readonly EtcdChecker _checker;

    public EtcdScene(int seed)
    {
        Cluster = new SimCluster((ulong)seed).Led(12_000 * NsPerMs);
        Cluster.Network.MinDelayNs = 10 * NsPerMs;
        _checker = new EtcdChecker(Cluster);
        Caller = new EtcdCaller(new SimLink(Cluster, new Prng(1)), _checker.History) { TimeoutMs = 30_000 };
        Await(Caller.Call(Primary, new EtcdCall { Enable = new EmptyRequest() })).Response.ShouldNotBeNull();
    }

    public SimCluster Cluster { get; }

    public EtcdCaller Caller { get; }

    public int Primary => Caller.Link.PrimaryOf(Tag);

    public int[] Followers => [.. Enumerable.Range(1, 3).Except([Primary])];

    public static PutRequest Put(string key, string value) => new() { Key = CallDraw.Bytes(key), Value = CallDraw.Bytes(value) };

    /// <summary>Puts a key if it has a version, and otherwise reads it.</summary>
    public static EtcdCall Swap(string key, long version, string value) => new()
    {
        Txn = new TxnRequest
        {
            Compare = { new Compare { Key = CallDraw.Bytes(key), Target = Compare.Types.Target.Version, Version = version } },
            Success = { CallDraw.Op(Put(key, value)) },
            Failure = { CallDraw.Op(new RangeRequest { Key = CallDraw.Bytes(key) }) },
        },
    };

    public static EtcdCall Grant(long lease) => new() { LeaseGrant = new LeaseGrantRequest { ID = lease, TTL = 600 } };

    public static EtcdCall Serializable(string key) =>
        new() { Range = new RangeRequest { Key = CallDraw.Bytes(key), Serializable = true } };

    public Replica ReplicaOn(int node) => Cluster[node].Replicas.First(replica => replica.Id == Cluster.PartitionOf(Tag));

    public void RunFor(long durationMs) => Cluster.World.RunFor(durationMs * NsPerMs);

    /// <summary>Runs the world until a condition holds, which must happen in time.</summary>
    public void Await(Func<bool> condition) => Cluster.World.RunUntil(condition, 20_000 * NsPerMs).ShouldBeTrue(Cluster.Told);

    public SeenCall Await(SeenCall call)
    {
        Await(() => call.CompletedNs != long.MaxValue);
        return call;
    }

    /// <summary>Runs the world until the log of a node has grown.</summary>
    public void AwaitEntry(int node)
    {
        var raft = ReplicaOn(node).Raft;
        var last = raft.Log.LastIndex;
        Await(() => raft.Log.LastIndex > last);
    }

    public void Cut(int node, params int[] others)
    {
        foreach (var other in others) Cluster.Network.Cut(new NodeId((ushort)node), new NodeId((ushort)other));
    }

    /// <summary>Cuts the primary off, and lets its successor make a call. Returns the old one, which still leads.</summary>
    public int Depose(EtcdCall call)
    {
        var first = Primary;

        // By a slow clock it notices late.
        Cluster.ClockOf(first).DriftPpm = -800_000;
        Cut(first, Followers);
        Await(() => Primary != first && ReplicaOn(Primary).Raft.Role == RaftRole.Leader);
        Await(Caller.Call(Primary, call, call.LeaseGrant?.ID ?? 0)).Response.ShouldNotBeNull();
        ReplicaOn(first).Raft.Role.ShouldBe(RaftRole.Leader);
        return first;
    }

    /// <summary>Stops or continues the workers that compute the calls with ranges.</summary>
    public void HoldWorkers(int node, bool isHeld) => Cluster.SchedulerOf(node).IsHeld = lane => isHeld && lane.StartsWith("scans", StringComparison.Ordinal);

    public void MustBeClean()
    {
        RunFor(1_000);
        _checker.Check([], isFaultless: false).ShouldBeEmpty();
    }

    public void Dispose() => Cluster.Dispose();
}
