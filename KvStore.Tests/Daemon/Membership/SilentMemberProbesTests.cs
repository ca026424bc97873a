using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Peers;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>The first of nine members probes the others.</summary>
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class SilentMemberProbesTests
{
    private static readonly ClusterMember[] s_members = [.. Enumerable.Range(1, 9).Select(SimCluster.Member)];

    private readonly HashSet<string> _silent = [.. s_members[1..].Select(member => member.Name)];
    private readonly ScriptedProbes _transport;
    private readonly SilentMemberProbes _probes;
    private Func<string, bool, Task<HelloAck>> _answer = (address, _) => Task.FromResult(AckAt(address));
    private Task _pause = Task.CompletedTask;

    public SilentMemberProbesTests()
    {
        _transport = new ScriptedProbes((address, usesTls) => _answer(address, usesTls));
        _probes = new SilentMemberProbes(_transport.Client, (_, _) => _pause);
    }

    private int Handshakes => _transport.Sent.Count(probe => probe.UsesTls);

    [Test]
    public async Task Members_that_are_down_for_five_minutes_get_40_probes_each_and_no_handshake()
    {
        _answer = (address, _) => throw ScriptedProbes.TimeoutAt(address);
        for (var second = 0; second < 300; second++)
            (await Round().ToListAsync()).ShouldAllBe(finding => finding == ProbeFinding.None);
        _transport.Sent.Count.ShouldBe(8 * 40);
        Handshakes.ShouldBe(0);
    }

    [Test]
    public async Task A_handshake_that_finds_nothing_delays_the_next_one_until_the_links_are_up()
    {
        var pause = new TaskCompletionSource();
        _pause = pause.Task;
        var round = Round().ToListAsync();
        Handshakes.ShouldBe(1);
        _silent.Clear();
        pause.SetResult();
        (await round).ShouldBe([ProbeFinding.None]);
        Handshakes.ShouldBe(1);
    }

    [Test]
    public async Task Other_keys_are_found_without_waiting_for_a_pause_or_a_hanging_member()
    {
        _pause = new TaskCompletionSource().Task;
        _answer = (address, usesTls) => address == s_members[1].Address ? new TaskCompletionSource<HelloAck>().Task
            : usesTls ? throw OtherKey() : Task.FromResult(AckAt(address));
        var findings = await Round().Take(7).ToListAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));
        findings.ShouldBe(Enumerable.Repeat(ProbeFinding.OtherKey, 7));
    }

    [TestCase(false, true, ProbeFinding.OtherCluster)]
    [TestCase(true, true, ProbeFinding.OtherCluster)]
    [TestCase(true, false, ProbeFinding.None)]
    public async Task Another_cluster_counts_unless_it_has_another_key(bool isSecured, bool hasKey, object expected)
    {
        var ack = new HelloAck { ClusterId = 2, Incarnation = 5 };
        _answer = (_, usesTls) => usesTls && !hasKey ? throw OtherKey() : Task.FromResult(ack);
        (await Round(isSecured).ToListAsync()).ShouldBe(Enumerable.Repeat((ProbeFinding)expected, 8));
    }

    [Test]
    public async Task A_node_with_a_majority_checks_no_keys()
    {
        (await Round(checksKeys: false).ToListAsync()).ShouldBe(Enumerable.Repeat(ProbeFinding.None, 8));
        Handshakes.ShouldBe(0);
    }

    [Test]
    public async Task A_wiped_node_costs_no_handshake()
    {
        _answer = (_, _) => Task.FromResult(new HelloAck { Incarnation = 5 });
        (await Round().ToListAsync()).ShouldBe(Enumerable.Repeat(ProbeFinding.None, 8));
        Handshakes.ShouldBe(0);
    }

    [Test]
    public async Task A_handshake_that_times_out_finds_nothing()
    {
        _answer = (address, usesTls) =>
            usesTls ? throw ScriptedProbes.TimeoutAt(address) : Task.FromResult(AckAt(address));
        (await Round().ToListAsync()).ShouldBe(Enumerable.Repeat(ProbeFinding.None, 8));
    }

    private static KvException OtherKey() => new(KvError.Unreachable, "another key") { HasOtherKey = true };

    private static HelloAck AckAt(string address) =>
        new() { ClusterId = 1, Incarnation = s_members.Single(member => member.Address == address).Incarnation };

    private IAsyncEnumerable<ProbeFinding> Round(bool isSecured = true, bool checksKeys = true)
    {
        var secret = Enumerable.Repeat((byte)1, ClusterFile.SecretBytes).ToArray();
        var cluster = new ClusterFile(Topology.Form(1, 16, s_members, isSecured), secret);
        return _probes.RunRoundAsync(cluster, new Hello(), IsSilent, () => checksKeys, CancellationToken.None)
            .Select(result => result.Finding);

        bool IsSilent(ClusterMember member) => _silent.Contains(member.Name);
    }
}
