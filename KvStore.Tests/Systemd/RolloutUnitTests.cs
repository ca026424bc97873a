using System.Diagnostics;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>The guide's deploy to a <see cref="RollingFleet"/>, also among faults.</summary>
[TestFixture]
[Parallelizable]
[Slow]
[RunsFirst]
internal sealed class RolloutUnitTests
{
    private const string Confirmed = @"(shop\.service +host\d +current\n)+.*Confirmed: 3 services";
    private const string TurnKey = "kvd-turns/shop.service/{shop}/env/";
    private const string Wait = "kvctl services {shop}/env/ --service shop --min 3 --wait 55s";

    private RollingFleet _fleet = null!;

    private SystemdHost Operator => _fleet.Hosts[0];

    [OneTimeSetUp]
    public void Boot()
    {
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
        if (!File.Exists("/usr/bin/gunicorn")) Assert.Ignore("gunicorn is not installed");
        _fleet = new RollingFleet("--trial 3s");
    }

    [OneTimeTearDown]
    public void PowerOff() => _fleet?.Dispose();

    [SetUp]
    public void Reset() => _fleet.Reset();

    [Test]
    public void A_good_change_stops_one_instance_at_a_time_and_fails_no_request()
    {
        var clock = Stopwatch.StartNew();
        Expect(_fleet.Operate(RollingFleet.Deploy("good")), 0, Confirmed);
        Report("good", clock);
        Arrived("good");
        _fleet.Requests().Failed.ShouldBe(0);
        Operator.Try("kvctl node safe-to-stop host1 host2 host3").Error.ShouldContain("lose their last instance: shop");
        _fleet.Hosts.Select(host => host.Run("cat /var/cache/shop/starts")).ShouldAllBe(starts => starts == "good");
    }

    [TestCase("crashes", "exited with 1")]
    [TestCase("exits", "exited with 0")]
    [TestCase("sick", @"the check got status 500 for \d+.* s \(see --trial\)")]
    public void A_bad_change_reaches_one_instance_and_is_undone(string mode, string failure)
    {
        var (before, clock) = (Operator.Run("kvctl get {shop}/env/MODE --quorum"), Stopwatch.StartNew());
        var deploy = _fleet.Operate(RollingFleet.Deploy(mode));
        Report(mode, clock);
        Expect(deploy, 10, $"rejected +{failure}; changed: MODE.*undone\\. 3 services run the previous values\\.\n$");
        deploy.Out.ShouldMatch(@"behind +waiting for its turn, which host\d has\n");
        _fleet.Restarted().ShouldHaveSingleItem();
        Arrived(before);
    }

    [Test]
    public async Task The_successor_of_a_killed_holder_goes_on()
    {
        var deploy = _fleet.Begin(RollingFleet.Deploy("killed"));
        Holder().Run("systemctl kill -s KILL shop");
        Expect(await deploy, 0, "Confirmed: 3 services");
        Arrived("killed");
    }

    [Test]
    public async Task A_frozen_holder_halts_the_rollout_until_its_host_has_rebooted()
    {
        var deploy = _fleet.Begin(RollingFleet.Deploy("frozen", wait: "25s"));
        var holder = Holder();
        holder.Run("systemctl kill -s STOP shop kvd");
        var other = _fleet.Hosts.First(host => host != holder);
        Expect(await deploy, 10,
            $"{holder.Name} has the turn.*kvctl delete '{TurnKey}'.*kvctl undo.*still in place");
        other.Try("kvctl check").Out.ShouldMatch($"^KVD WARNING: .*sudo kvctl delete '{TurnKey}'");
        other.Try("kvctl doctor").Out.ShouldContain($"\n  sudo kvctl delete '{TurnKey}'\n");
        _fleet.Restarted().ShouldBeSubsetOf([holder]);

        // A reboot keeps the machine id, and changes the boot id.
        holder.Run("systemctl kill -s KILL shop kvd; systemctl stop shop kvd");
        Eventually.Holds(() => other.Try("kvctl services").Out.Contains("silent", StringComparison.Ordinal));
        holder.Run("""
            cat /proc/sys/kernel/random/uuid > /run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
            systemctl start kvd shop
            """);
        _fleet.Cluster.AwaitWritable();
        Expect(Operator.Try(Wait), 0, Confirmed);
        Arrived("frozen");
    }

    [Test]
    public async Task A_rollout_outlasts_the_restart_of_each_node()
    {
        var deploy = _fleet.Begin(RollingFleet.Deploy("restarts"));
        _ = Holder();
        foreach (var host in _fleet.Hosts)
        {
            host.Run("systemctl restart kvd");
            _fleet.Cluster.AwaitWritable();
        }

        Expect(await deploy, 0, Confirmed);
        Arrived("restarts");
    }

    [Test]
    public async Task Without_a_majority_no_further_instance_stops()
    {
        var deploy = _fleet.Begin(RollingFleet.Deploy("minority", wait: "15s"));
        var holder = Holder();
        foreach (var host in _fleet.Hosts.Skip(1)) host.Run("systemctl stop kvd");
        var restarted = _fleet.Restarted().Union([holder]).ToList();
        Expect(await deploy, 10, "no majority.*is not undone");
        _fleet.Restarted().ShouldBeSubsetOf(restarted);
        foreach (var host in _fleet.Hosts.Skip(1)) host.Run("systemctl start kvd");
        _fleet.Cluster.AwaitWritable();
        Expect(Operator.Try(Wait), 0, Confirmed);
        Arrived("minority");
    }

    [Test]
    public async Task A_second_deploy_waits_for_the_first_and_neither_undoes_the_other()
    {
        var first = _fleet.Begin(RollingFleet.Deploy("one"));
        _ = Holder();
        Expect(_fleet.Operate(RollingFleet.Deploy("two")), 0, Confirmed);
        (await first).Out.ShouldMatch("(and the services run them|another writer has changed the keys).\n$");
        Arrived("two");
    }

    [Test]
    public async Task A_holder_whose_token_is_revoked_keeps_the_turn_until_it_has_a_new_one()
    {
        var deploy = _fleet.Begin(RollingFleet.Deploy("revoked", wait: "20s"));
        var holder = Holder();
        Operator.Run($"kvctl token revoke {holder.Name}");
        Expect(await deploy, 10, $"{holder.Name} has the turn.*still in place");
        _fleet.Restarted().ShouldBeSubsetOf([holder]);
        _fleet.GiveToken(holder, holder.Name);
        Expect(Operator.Try(Wait), 0, Confirmed);
        Arrived("revoked");
    }

    private static void Expect(ProcessResult result, int status, string pattern)
    {
        result.ExitCode.ShouldBe(status, $"{result}");
        result.Out.ShouldMatch($"(?s){pattern}");
    }

    /// <summary>Waits until the first instance of a rollout has restarted.</summary>
    private SystemdHost Holder() => Eventually.Holds(_fleet.Restarted, hosts => hosts.Length > 0).Single();

    private void Arrived(string mode)
    {
        Operator.Run("kvctl get {shop}/env/MODE --quorum").ShouldBe(mode);
        _fleet.AllServe(mode);
        _fleet.Requests().FewestServing.ShouldBe(2);
        Eventually.Holds(
            () => Operator.Try($"kvctl get {TurnKey} --quorum").ExitCode == 3, what: "the turn is free");
    }

    private void Report(string mode, Stopwatch clock) =>
        TestContext.Progress.WriteLine($"deploy '{mode}': {clock.Elapsed.TotalSeconds:F1} s; {_fleet.Requests()}");
}
