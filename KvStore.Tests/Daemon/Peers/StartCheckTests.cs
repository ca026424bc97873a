using System.Collections.Concurrent;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Peers;

[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class StartCheckTests
{
    private static readonly ClusterMember s_peer = SimCluster.Member(1);

    private readonly List<TaskCompletionSource<HelloAck>> _probes = [];
    private readonly Node _node = new();
    private readonly StartCheck _check;
    private ClusterFile _cluster;

    public StartCheckTests()
    {
        var topology = Topology.Form(1, 16, [s_peer, SimCluster.Member(2), SimCluster.Member(3)]);
        _cluster = new ClusterFile(topology, new byte[ClusterFile.SecretBytes]);
        var transport = new ScriptedProbes((_, _) =>
        {
            _probes.Add(new TaskCompletionSource<HelloAck>());
            return _probes[^1].Task;
        });
        _check = new(_node, new NodeIdentity(2000, 1), () => _cluster, transport.Client, NullLogger.Instance);
    }

    [Test]
    public async Task The_lanes_of_a_start_share_one_probe()
    {
        var lanes = Task.WhenAll(DialAsync(boot: 7), DialAsync(boot: 7), DialAsync(boot: 7));
        _probes.ShouldHaveSingleItem().SetResult(AckOf(boot: 7));
        (await lanes).ShouldAllBe(refusal => refusal == null);
    }

    [TestCase(6, KvError.Unavailable)]
    [TestCase(7, KvError.UnsupportedVersion)]
    public async Task An_old_peer_is_stopped_only_if_the_cluster_has_agreed_on_the_level(byte stored, KvError reason)
    {
        var topology = Topology.Form(1, 16, _cluster.Topology.Members, level: FeatureLevel.Of(stored));
        _cluster = _cluster with { Topology = Topology.Decode(topology.Encode()) };
        var old = new AnnouncedStart(s_peer, Boot: 7, default, FeatureLevel: 6, IsAtItsAddress: true);
        (await _check.RefusalOfAsync(old, CancellationToken.None)).ShouldNotBeNull().Reason.ShouldBe(reason);
    }

    [Test]
    public async Task A_clone_does_not_share_the_probe_of_its_original()
    {
        var (original, clone) = (DialAsync(boot: 7), DialAsync(boot: 8));
        foreach (var probe in _probes) probe.SetResult(AckOf(boot: 7));
        (await original).ShouldBeNull();
        (await clone).ShouldNotBeNull().Reason.ShouldBe(KvError.Copy);
        _node.Admitted.ShouldBe([7UL]);
    }

    [Test]
    public async Task A_probe_that_times_out_admits_no_peer_and_reports_no_clone()
    {
        var first = DialAsync(boot: 7);
        _probes[0].SetException(ScriptedProbes.TimeoutAt(s_peer.Address));
        (await first).ShouldBe((KvError.Unavailable,
            "sim1 is not admitted yet: it does not answer at its address sim1:7400: no answer within 5000 ms"));
        _node.Admitted.ShouldBeEmpty();

        var second = DialAsync(boot: 7);
        _probes[1].SetResult(AckOf(boot: 7));
        (await second).ShouldBeNull();
    }

    [Test]
    public async Task Another_node_at_the_address_admits_no_peer()
    {
        var lane = DialAsync(boot: 7);
        _probes[0].SetResult(AckOf(boot: 7) with { Incarnation = 5 });
        (await lane).ShouldNotBeNull().Reason.ShouldBe(KvError.Unavailable);
        _node.Admitted.ShouldBeEmpty();
    }

    private static HelloAck AckOf(ulong boot) => new() { Incarnation = s_peer.Incarnation, BootId = boot };

    private Task<(KvError Reason, string Message)?> DialAsync(ulong boot) => _check.RefusalOfAsync(
        new AnnouncedStart(s_peer, boot, default, FeatureLevel.Newest.Number, IsAtItsAddress: false),
        CancellationToken.None);

    private sealed class Node : IPeerListener
    {
        public ConcurrentBag<ulong> Admitted { get; } = [];

        public Lsn Recovered => default;

        public bool HasMet(NodeId peer, ulong boot) => Admitted.Contains(boot);

        public string? RefusalOf(NodeId peer, ulong boot, Lsn recovered)
        {
            Admitted.Add(boot);
            return null;
        }

        public void OnPeerFrame(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body) =>
            throw new NotSupportedException();

        public void OnPeerLane(NodeId peer, PeerLane lane, bool up) => throw new NotSupportedException();

        public void OnPeerGoodbye(NodeId peer) => throw new NotSupportedException();

        public void OnRefused(KvError reason, string message) => throw new NotSupportedException();
    }
}
