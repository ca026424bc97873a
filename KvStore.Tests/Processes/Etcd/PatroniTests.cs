using System.Diagnostics;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using Shouldly;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>Two members of Patroni with real PostgreSQL servers use a secured cluster, with TLS and a token. They are set up as the how-tos say.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class PatroniTests
{
    private string _directory = null!;
    private KvdCluster _cluster = null!;
    private PatroniMember[] _members = [];
    private string _store = null!;

    [SetUp]
    public void Start()
    {
        PatroniMember.Require();
        _directory = Directory.CreateTempSubdirectory("kvd-patroni-").FullName;
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true, HasFailover = true });
        _members = [new PatroniMember("a", _directory), new PatroniMember("b", _directory)];
        var page = new HowTo("run-patroni.md");
        var secret = Run($"chmod 777 .; umask 022\n{page.Credentials()}mv ca.pem kvd-ca.pem; echo $secret");
        _store = _cluster.EtcdPorts.Index().Aggregate(
            page["patroni.yml"].Replace("SECRET", secret).Replace("/etc/patroni", _directory),
            (text, node) => text.Replace($"host{node.Index + 1}:2379", $"127.0.0.1:{node.Item}"));
    }

    [TearDown]
    public void Stop()
    {
        foreach (var member in _members)
        {
            if (TestContext.CurrentContext.Result.Outcome.Status == TestStatus.Failed) TestContext.Out.WriteLine($"Patroni {member.Name}:\n{member.Log}");
            member.Dispose();
        }

        _cluster?.Dispose();
        if (_directory is not null) Directory.Delete(_directory, recursive: true);
    }

    [Test]
    public void The_primary_stays_through_faults_of_kvd_and_changes_when_it_dies()
    {
        var (primary, replica) = Bootstrap(_store);
        for (var node = 0; node < _cluster.Nodes.Count; node++)
        {
            _cluster.Nodes[node].Kill();
            BothHearOfAChange(megabytes: 10 + node);
            _cluster.Nodes[node].Start();
            Eventually.Holds(() => Kvctl.Run(_cluster.Nodes[node].LocalSocket, "cluster", "status", "--json"), status => status.ExitCode == 0);
        }

        primary.Log.ShouldNotContain("demot", Case.Insensitive);
        primary.Order("switchover", "--force", "--candidate", replica.Name);
        (primary, replica) = (replica, primary);
        Eventually.Holds(() => primary.IsPrimary && replica.IsStreaming);

        primary.Crash();
        var sinceCrash = Stopwatch.StartNew();
        Eventually.Holds(() => replica.IsPrimary);
        sinceCrash.Elapsed.TotalSeconds.ShouldBeGreaterThan(PatroniMember.TtlSeconds / 2, "the lease has ended early");
        primary.Start(_store);
        Eventually.Holds(() => primary.IsStreaming);
    }

    [Test]
    public void A_move_from_etcd_keeps_the_primary()
    {
        using var etcd = new RealEtcd();
        var (primary, replica) = Bootstrap($"etcd3: {{ host: \"{new Uri(etcd.Url).Authority}\" }}");
        var started = primary.Query("select pg_postmaster_start_time()");
        BothHearOfAChange(megabytes: 7);

        primary.Order("pause", "--wait");
        foreach (var member in _members) member.StopPatroni();
        Run(new HowTo("run-patroni.md")["move.sh"].Replace("http://old1:2379", etcd.Url));
        foreach (var member in new[] { replica, primary }) member.Start(_store);
        Eventually.Holds(() => Kvctl.Run(_cluster.Nodes[0].LocalSocket, "get", "{etcd}/service/main/leader").Out.Trim() == primary.Name);
        primary.Order("resume", "--wait");

        _members.ShouldAllBe(member => member.Query("show work_mem") == "7MB");
        BothHearOfAChange(megabytes: 8);
        Eventually.Holds(() => replica.IsStreaming);
        (primary.IsPrimary, primary.Query("select pg_postmaster_start_time()")).ShouldBe((true, started));
    }

    private (PatroniMember Primary, PatroniMember Replica) Bootstrap(string store)
    {
        foreach (var member in _members) member.Start(store);

        // PostgreSQL streams before Patroni ends its bootstrap, and until then Patroni can miss a change of the configuration.
        Eventually.Holds(() => _members.Any(member => member.IsStreaming && member.Log.Contains("a secondary, and following a leader")));
        return (_members.Single(member => member.IsPrimary), _members.Single(member => !member.IsPrimary));
    }

    private void BothHearOfAChange(int megabytes)
    {
        _members[0].Order("edit-config", "--force", "-p", $"work_mem={megabytes}MB");
        Eventually.Holds(() => _members.All(member => member.Query("show work_mem") == $"{megabytes}MB"));
        _members.Count(member => member.IsPrimary).ShouldBe(1);
    }

    private string Run(string script) => _cluster.RunAsOperator(_directory, script);
}
