using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Systemd.SystemdCluster;

namespace KvStore.Tests.Systemd;

/// <summary>kvd@.service, and the steps of docs/how-to/run-on-one-host.md.</summary>
[TestFixture]
[Parallelizable]
internal sealed class TemplateUnitTests
{
    [Test]
    public void An_instance_has_the_restrictions_of_the_service()
    {
        string[] own = ["Description=", "Documentation=", "Environment", "ExecStart=", "StateDirectory=", "RuntimeDirectory=", "#"];
        Shared("kvd@.service").ShouldBe(Shared("kvd.service"));

        IEnumerable<string> Shared(string unit) => File.ReadAllLines(Path.Combine(SourceFiles.Root, "systemd", unit))
            .Where(line => !Array.Exists(own, key => line.StartsWith(key, StringComparison.Ordinal)));
    }

    [Test]
    [Slow]
    public void Three_nodes_on_one_host_move_to_three_hosts_while_a_client_writes()
    {
        if (BlockedReason() is { } reason) Assert.Ignore(reason);
        using var cluster = new SystemdCluster();
        cluster.Boot();
        var first = cluster.Hosts[0];
        var secret = first.Run("kvctl cluster new-secret");
        foreach (var host in cluster.Hosts)
        {
            host.Install("/etc/kvd/kvd.conf", new HowTo("run-on-one-host.md")["/etc/kvd/kvd.conf"] + "partitions = 16\n");
            host.Run("install -g kvd -m 640 /dev/stdin /etc/kvd/cluster.secret", secret);
        }

        first.Run("systemctl mask kvd; systemctl enable --now kvd@1 kvd@2 kvd@3");
        Eventually.Holds(
            () => KvdCluster.IsWritable(first.Try("kvctl cluster status --json")),
            what: "the instances are a cluster");
        first.Try("kvctl cluster status").Out.ShouldContain("run on one host (host1)");
        first.Try("kvctl doctor").Out.ShouldNotContain("does not start when this host boots");
        first.Install("/etc/writer", $"KVCTL_ENDPOINTS={first.Run("kvctl token create app --all-keys")}\n");
        first.Install("/usr/local/bin/writer", "#!/bin/sh\nwhile kvctl add count 1 > /dev/null; do echo >> /tmp/acknowledged; sleep 0.1; done\n", "755");
        first.Install("/etc/systemd/system/writer.service", "[Service]\nEnvironmentFile=/etc/writer\nExecStart=/usr/local/bin/writer\n");
        first.Run("systemctl start writer");

        foreach (var host in cluster.Hosts.Skip(1)) host.Run("systemctl start kvd");
        Eventually.Holds(
            () => first.Try("kvctl cluster status").Out.Contains("all 5 nodes are up", StringComparison.Ordinal),
            what: "the other hosts have joined");
        foreach (var name in (string[])["host1-2", "host1-3"])
            Eventually.Holds(() => first.Try($"kvctl cluster leave {name}").ExitCode == 0, what: $"{name} has left");
        first.Run("systemctl disable --now kvd@2 kvd@3");

        first.Try("kvctl cluster status").Out.ShouldNotContain("run on one host");
        first.Run("systemctl is-active writer; systemctl stop writer");
        var acknowledged = long.Parse(first.Run("wc -l < /tmp/acknowledged"));
        acknowledged.ShouldBePositive();
        long.Parse(cluster.Hosts[1].Run("kvctl get count --quorum")).ShouldBeInRange(acknowledged, acknowledged + 1);
    }
}
