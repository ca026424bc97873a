using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Shouldly;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Three nodes with the clients and checks of the random runs, for a scripted test. All its keys lie in one partition.</summary>
internal sealed class CoordinationScene : IDisposable
{
    public const string Tag = CoordinationHistory.Prefix + "{a}";

    private const long NsPerMs = 1_000_000;

    private readonly CoordinationChecker _checker;

    /// <summary>Runs until the first primaries have ended their grace for leases.</summary>
    public CoordinationScene(NodeOptions? options = null, ulong seed = 1)
    {
        Cluster = new SimCluster(seed, 3, 16, options ?? SimCluster.SmallOptions);
        _checker = new CoordinationChecker(Cluster);
        Writer = new SimWriter(new SimLink(Cluster, new Prng(1)), _checker.History, "w");
        Cluster.Led(8_000 * NsPerMs);
    }

    public SimCluster Cluster { get; }

    public SimWriter Writer { get; }

    public long NowMs => Writer.Link.NowMs;

    public int Primary => Writer.Link.PrimaryOf(Tag);

    public int[] Followers => [.. Enumerable.Range(1, 3).Except([Primary])];

    public void RunFor(long durationMs) => Cluster.World.RunFor(durationMs * NsPerMs);

    /// <summary>Runs the world until a condition holds, which must happen in time.</summary>
    public void Await(Func<bool> condition, long withinMs) => Cluster.World.RunUntil(condition, withinMs * NsPerMs).ShouldBeTrue(Cluster.Told);

    public ToldWrite Write(params WriteOperation[] operations)
    {
        ToldWrite? told = null;
        Writer.Write(operations, answer => told = answer);
        Await(() => told is not null, 20_000);
        return told!;
    }

    public void Put(string name) => Write(Writer.Put(Tag + name)).Error.ShouldBe(KvError.None);

    public bool Exists(string name) => GetReply.DecodeSingle(Cluster.BodyOf(Cluster.Get(Primary, Tag + name))).Found;

    /// <summary>Returns a lease that renews itself, with a record under its name.</summary>
    public SimLease Grant(string name, long ttlMs, bool isLock = false)
    {
        SimLease? lease = null;
        SimLease.Grant(Writer, Tag + name, ttlMs, isLock, granted => lease = granted);
        Await(() => lease is not null, 20_000);
        return lease!;
    }

    /// <summary>Returns a watcher that has not started.</summary>
    public SimWatcher NewWatcher(string prefix = Tag, WatchOptions? options = null) =>
        new(Writer.Link, _checker.History, prefix, options ?? new WatchOptions());

    /// <summary>Returns a watcher that has had its first update, and waits for changes.</summary>
    public SimWatcher Watch(string prefix = Tag, WatchOptions? options = null)
    {
        var watcher = NewWatcher(prefix, options).Start();
        Await(() => watcher.Last is not null, 5_000);
        RunFor(10);
        return watcher;
    }

    public void Isolate(int node)
    {
        foreach (var other in Enumerable.Range(1, 3).Except([node])) Cluster.Network.Cut(new NodeId((ushort)node), new NodeId((ushort)other));
    }

    /// <summary>The watchers must catch up, and the checks of the random runs must find nothing.</summary>
    public void MustBeClean(params SimWatcher[] watchers)
    {
        _checker.AwaitWatchers(watchers).ShouldBeEmpty();
        _checker.Check(FaultTimes.Unknown, clockErrorMs: null).ShouldBeEmpty();
    }

    public void Dispose() => Cluster.Dispose();
}
