using KvStore.Daemon.Config;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Hosts;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// Three or five hosts with one configuration start in any order, while they crash, are wiped and are cut off. At no moment may their disks hold two
/// clusters. Afterwards all must be members of one, unless two members have lost their disks.
/// </summary>
internal sealed class BootstrapRun : IDisposable
{
    private const long Ms = 1_000_000;
    private const long FaultsForMs = 12_000;
    private const long JoinsWithinMs = 60_000;

    private readonly SimCluster _cluster;

    /// <summary>The id of the cluster on each disk that has one.</summary>
    private readonly Dictionary<SimHost, UInt128> _held = [];
    private readonly HashSet<(UInt128 Cluster, ulong Incarnation)> _members = [];
    private readonly Dictionary<SimHost, ulong> _incarnations = [];
    private readonly HashSet<ulong> _wiped = [];
    private bool _isHealed;

    private BootstrapRun(ulong seed)
    {
        _cluster = new SimCluster(seed, SimCluster.SmallOptions);
        var names = Enumerable.Range(1, seed % 3 == 0 ? 5 : 3).Select(number => $"sim{number}").ToList();
        foreach (var name in names) _cluster.AddHost(name, Configuration(names));
        _cluster.PowerCut = host => End(host, wipes: false);
    }

    private SimWorld World => _cluster.World;

    public static StaticCluster Configuration(IEnumerable<string> names) => new([.. names.Select(name => $"{name}:7400")], "secret", Partitions: 16);

    /// <summary>Returns whether the hosts had to end in one cluster, and did.</summary>
    public static bool Check(ulong seed)
    {
        using var run = new BootstrapRun(seed);
        return run.Run();
    }

    public void Dispose() => _cluster.Dispose();

    private bool Run()
    {
        foreach (var host in _cluster.Hosts) After(3_000, () => Start(host));
        for (var faults = World.Random.Next(12); faults > 0; faults--) After(FaultsForMs, Fault);
        RunUntil(() => false, FaultsForMs);

        _isHealed = true;
        _cluster.AreSeparated = (_, _) => false;
        foreach (var host in _cluster.Hosts)
        {
            host.Disk.PowerCutAtStep = 0;
            Start(host);
        }

        RunUntil(() => false, 2_000);
        if (_members.Count(member => _held.ContainsValue(member.Cluster) && _wiped.Contains(member.Incarnation)) > 1) return false;
        RunUntil(() => _cluster.Running.Count() == _cluster.Hosts.Count, JoinsWithinMs).ShouldBeTrue(_cluster.Told);
        _cluster.Topology.IsSecured.ShouldBeTrue();
        _cluster.Await(_cluster.Put(_cluster.Hosts[0].Id, "key", "value", timeoutMs: 15_000)).Type.ShouldBe(FrameType.WriteReply, _cluster.Told);
        return true;
    }

    /// <summary>Looks after each event. A host that has just got its cluster file is often wiped at once, before the others have it too.</summary>
    private bool RunUntil(Func<bool> condition, long withinMs) => World.RunUntil(() =>
    {
        foreach (var host in _cluster.Hosts)
            if (Note(host) && World.Random.Chance(1, 6)) After(World.Random.Chance(1, 2) ? 1 : 200, () => End(host, wipes: true));
        return condition();
    }, withinMs * Ms);

    /// <summary>Returns whether the host has a cluster for the first time.</summary>
    private bool Note(SimHost host)
    {
        if (host.Process?.Lifecycle is not { } lifecycle) return false;
        _incarnations[host] = lifecycle.Identity.Incarnation;
        if (lifecycle.Cluster is not { Topology: var topology }) return false;
        foreach (var member in topology.Members) _members.Add((topology.ClusterId, member.Incarnation));
        if (!_held.TryAdd(host, topology.ClusterId)) return false;
        _held.Values.Distinct().Count().ShouldBe(1, $"{host.Name} is in a second cluster\n{_cluster.Told}");
        return true;
    }

    private void Fault()
    {
        var host = _cluster.Hosts[World.Random.Next(_cluster.Hosts.Count)];
        switch (World.Random.Next(5))
        {
            case 0:
                End(host, wipes: false);
                break;
            case 1:
                End(host, wipes: true);
                break;
            case 2:
                host.Disk.PowerCutAtStep = host.Process is null ? 0 : host.Disk.Steps + World.Random.Next(1, 30);
                break;
            default:
                var side = _cluster.Hosts.Where(_ => World.Random.Chance(1, 2)).ToHashSet();
                Say($"{string.Join(", ", side.Select(one => one.Name))} are cut off");
                _cluster.AreSeparated = (a, b) => side.Contains(a) != side.Contains(b);
                After(4_000, () => _cluster.AreSeparated = (_, _) => false);
                break;
        }
    }

    private void End(SimHost host, bool wipes)
    {
        Note(host);
        Say($"{host.Name} {(wipes ? "is wiped" : "loses power")}");
        _cluster.Crash(host);
        if (wipes)
        {
            host.Disk = new SimDisk(World.Random.NextUInt64());
            _held.Remove(host);
            if (_incarnations.Remove(host, out var incarnation)) _wiped.Add(incarnation);
        }

        After(World.Random.Chance(1, 2) ? 10 : 2_000, () => Start(host));
    }

    private void Start(SimHost host)
    {
        if (host.Process is null) _cluster.Start(host);
    }

    private void Say(string what) => _cluster.Timeline.Add($"{World.NowNs / Ms} ms {what}");

    private void After(long atMostMs, Action action) => World.After((long)(World.Random.NextUInt64() % (ulong)(atMostMs * Ms)), () =>
    {
        if (!_isHealed) action();
    });
}
