using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Sites;

/// <summary>
/// One of two zones is destroyed at any moment of rebuilds and returns. The other zone must still have each acknowledged
/// write that one of its nodes had on its disk when that node went down.
/// </summary>
internal sealed class ZoneLossTests
{
    private static readonly string[] Layouts = ["aaab", "aaab", "aaabb", "aaabb", "aabb", "aaabbb"];

    [Test]
    [Slow]
    public void A_forced_recovery_keeps_what_the_other_zone_had() => SeededRuns.Check(
        nameof(ZoneLossTests), defaultSeeds: 24, (seed, count) =>
        {
            using var run = new Run(seed, count);
            run.Check();
        },
        "forced recoveries", "with orphans", "in a return", "writes with an unseen commit");

    private sealed class Run : IDisposable
    {
        private const long Millisecond = 1_000_000;

        private readonly Prng _random;
        private readonly string _zones;
        private readonly char _lostZone;
        private readonly SiteScene _scene;
        private readonly Action<string, long> _count;
        private readonly List<(string Key, WireRevision Revision)> _acknowledged = [];
        private readonly SortedSet<string> _expected = new(StringComparer.Ordinal);
        private int _keys;

        public Run(ulong seed, Action<string, long> count)
        {
            (_random, _count) = (new Prng(seed), count);
            _zones = Layouts[_random.Next(Layouts.Length)];
            _lostZone = _random.Chance(5, 6) ? 'a' : 'b';
            _scene = new SiteScene(_zones, seed, preferred: _random.Chance(1, 2) ? ["a"] : []);
        }

        private SimCluster Cluster => _scene.Cluster;

        private IEnumerable<int> Nodes => Enumerable.Range(1, _zones.Length);

        public void Dispose() => _scene.Dispose();

        public void Check()
        {
            var steps = Enumerable.Range(0, 3).SelectMany(_ => Outage());
            foreach (var step in steps.Take(2 + _random.Next(_random.Chance(1, 2) ? 4 : 14))) step();
            Cluster.World.RunFor(_random.Next(_random.Chance(1, 2) ? 300 : 2_500) * Millisecond);
            _count("in a return", _scene.Topology.Operations.Any(op => op is { IsOpen: true, IsReturn: true }) ? 1 : 0);

            int[] lost = [.. Nodes.Where(node => _zones[node - 1] == _lostZone)];
            foreach (var node in Nodes.Where(node => lost.Contains(node) || _random.Chance(1, 3))) Crash(node);
            foreach (var node in Nodes.Except(lost)) Start(node);
            _scene.Pass(3);
            var hasOrphans = Cluster.Running.Any(node => node.Storage.Partitions.Count > node.Replicas.Count());
            _count("with orphans", hasOrphans ? 1 : 0);
            _count("forced recoveries", _scene.TryForceRecovery(lost) ? 1 : 0);
            _scene.Await(Cluster.EveryPartitionIsLed);
            _expected.Where(key => _scene.ValueOf(key) is null).ToList().ShouldBeEmpty(Cluster.Told);
            _count("writes checked", _expected.Count);
        }

        /// <summary>Nodes go down, are rebuilt and return. The next outage may begin before their return has ended.</summary>
        private IEnumerable<Action> Outage()
        {
            int[] down = _random.Chance(2, 3)
                ? [.. Nodes.Where(node => _zones[node - 1] == 'b')]
                : [1 + _random.Next(_zones.Length)];
            yield return () =>
            {
                foreach (var node in down)
                {
                    Write();
                    Crash(node);
                    if (_random.Chance(1, 2)) _scene.Pass(_random.Next(8));
                }
            };
            yield return () =>
            {
                _scene.Pass(2);
                if (down.Length > 1) Order(new ChangeRequest.Rebuild([]));
                WaitAWhile(() => _scene.Absent != "");
            };
            yield return () =>
            {
                Write();
                if (_random.Chance(3, 4)) WaitAWhile(() => !_scene.Topology.Operations.Any(op => op.IsOpen));
                Order(_random.Chance(1, 6) ? new ChangeRequest.Pause() : new ChangeRequest.Resume());
                foreach (var node in down) Start(node);
            };
            yield return () =>
            {
                Cluster.World.RunFor(_random.Next(1_500) * Millisecond);
                if (_random.Chance(1, 2)) Crash(down[0]);
                Start(down[0]);
            };
            yield return () => WaitAWhile(() => _scene.Absent == "");
        }

        /// <summary>After large values, a return needs snapshots.</summary>
        private void Write()
        {
            var value = new string('v', _random.Chance(1, 6) ? 140_000 : 10);
            var sent = Enumerable.Range(0, 24).Select(_ => $"w{_keys++}")
                .Select(key => (Key: key, Reply: Cluster.Put(_scene.AnyNode, key, value, timeoutMs: 2_000))).ToList();
            foreach (var (key, reply) in sent.Where(each => Cluster.Await(each.Reply).Error is null))
                _acknowledged.Add((key, WriteReply.DecodeSingle(Cluster.BodyOf(reply)).Revision));
        }

        /// <summary>An order fails while the cluster has no quorum, or too few nodes.</summary>
        private void Order(ChangeRequest change) => Cluster.Await(Cluster.SendChange(_scene.AnyNode, change));

        private void WaitAWhile(Func<bool> until)
        {
            for (var ms = 0; ms < 8_000 && !until(); ms += 10) Cluster.World.RunFor(10 * Millisecond);
        }

        private void Start(int node)
        {
            if (Cluster.HostOf(node).Process is null) Cluster.Restart(node);
        }

        private void Crash(int node)
        {
            if (Cluster.HostOf(node).Process is null) return;
            if (_zones[node - 1] != _lostZone && Cluster.IsUp(node)) ExpectWhatIsOn(node);
            Cluster.Crash(node);
        }

        private void ExpectWhatIsOn(int node)
        {
            var replicas = Cluster[node].Replicas.ToDictionary(replica => replica.Id);
            foreach (var (key, revision) in _acknowledged)
            {
                var index = new LogIndex(revision.Index);
                if (!replicas.TryGetValue(Cluster.PartitionOf(key), out var replica) || replica.Raft.Durable < index) continue;
                var isLogged = replica.Log.TryGet(index, out var entry) && EntryHeader.Read(entry).Ticks == revision.Ticks;
                if ((isLogged || replica.Raft.Applied >= index) && _expected.Add(key) && replica.Raft.Commit < index)
                    _count("writes with an unseen commit", 1);
            }
        }
    }
}
