using System.Diagnostics;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>`kvctl services` and the guide's deploy script, with the guide's unit on three hosts.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class RolloutUnitTests
{
    private const string Services = "kvctl services {shop}/env/";
    private const string Wait = $"{Services} --min 3 --wait 50s";

    /// <summary>The file /var/cache/shop/crash causes one failure that no value is to blame for.</summary>
    private const string Shop = """
        #!/bin/sh
        [ "$PORT" != Zq7bad ] || exit 3
        if rm /var/cache/shop/crash 2> /dev/null; then exit 1; fi
        echo "$PORT" > /var/cache/shop/port
        exec sleep infinity
        """;

    private IReadOnlyList<SystemdHost> _hosts = [];

    [Test]
    public void The_table_and_the_status_follow_changes_crashes_a_frozen_host_and_restarts()
    {
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
        using var cluster = new SystemdCluster();
        cluster.Form();
        _hosts = cluster.Hosts;
        Install();
        Confirms(Wait, port: "1");
        Confirms(Deploy("2"), port: "2");

        // The script ends at the first rejection, and undoes its change.
        var rejected = Expect(Deploy("Zq7bad"), 1, @"shop\.service +host\d +rejected .*3; changed: PORT");
        rejected.Out.ShouldContain("kvctl undo");
        rejected.Out.ShouldNotContain("Zq7bad");
        Confirms(Wait, port: "2");

        _hosts[1].Run("touch /var/cache/shop/crash");
        Confirms(Deploy("3"), port: "3");
        _hosts[1].Run("test ! -e /var/cache/shop/crash");

        // The services confirm the value that another writer puts back, but the script must not succeed.
        const string Revert = "until [ \"$(kvctl get {shop}/env/PORT)\" = 9 ]; do :; done; kvctl put {shop}/env/PORT 3";
        Expect($"({Revert}) > /dev/null & {Deploy("9")}", 10, "Confirmed");

        FreezeHost(_hosts[2]);
        foreach (var host in _hosts)
        {
            cluster.AwaitWritable();
            host.Run("systemctl restart kvd");
        }

        cluster.AwaitWritable();
        Confirms(Deploy("5"), port: "5");
        _hosts.Select(host => host.Run("systemctl show -P NRestarts shop")).ShouldAllBe(restarts => restarts == "0");
    }

    private static string Deploy(string port, string script = "./deploy.sh") =>
        $"cd /root; echo PORT={port} > shop.env; KVCTL_TOKEN_FILE=token {script}";

    private void FreezeHost(SystemdHost host)
    {
        host.Run("systemctl kill -s STOP shop kvd");
        Eventually.Holds(() => _hosts[0].Try("kvctl put {shop}/env/PORT 4").ExitCode == 0, what: "the failover ends");
        Expect($"{Services} --wait 50s --ignore-lost", 0, "host1 +current\n.*host2 +current\n.*host3 +silent");
        Expect(Services, 10, "(?s)host3 +silent.*--ignore-lost");

        // No service has failed, so the script keeps its change.
        Expect($"sed 's/--wait 1m/--wait 5s/' /root/deploy.sh > /root/brief.sh; {Deploy("6", "sh brief.sh")}", 1, "silent");
        host.Run("systemctl kill -s CONT shop kvd");
        Confirms(Wait, port: "6");
    }

    private void Confirms(string command, string port)
    {
        Expect(command, 0, @"DETAIL\n(shop\.service +host\d +current\n){3}Confirmed");
        _hosts.Select(host => host.Run("cat /var/cache/shop/port")).ShouldAllBe(running => running == port);
    }

    private ProcessResult Expect(string command, int status, string pattern)
    {
        var clock = Stopwatch.StartNew();
        var result = _hosts[0].Try(command);
        TestContext.Out.WriteLine($"$ {command}\n{result.Out}({clock.Elapsed.TotalSeconds:F1} s)");
        result.ExitCode.ShouldBe(status, $"{result}");
        result.Out.ShouldMatch(pattern);
        return result;
    }

    private void Install()
    {
        _hosts[0].Run("kvctl put {shop}/env/PORT 1; umask 077; kvctl token create deploy --prefix {shop}/env/ > /root/token");
        _hosts[0].Install("/root/deploy.sh", new HowTo("keep-configuration-in-git.md")["deploy.sh"], "755");
        var token = _hosts[0].Run("kvctl token create shop --role read --prefix {shop}/env/");
        var unit = new HowTo("configure-a-service.md")["shop.service"].Replace(" -- ", " --trial 3s -- ");
        foreach (var host in _hosts)
        {
            host.Install("/etc/kvd/tokens/shop", token, "600");
            host.Install("/etc/systemd/system/shop.service", unit);
            host.Install("/usr/bin/shop", Shop, "755");
            host.Run("systemctl start shop");
        }
    }
}
