using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

internal sealed class DiagnosisTests
{
    [TestCase("127.0.0.1:7400 127.0.0.2:7400 [::1]:7400", "n1, n2, n3 run on one host (localhost)")]
    [TestCase("10.0.0.1:7400 10.0.0.2:7400 10.0.0.1:7410", "n1, n3 run on one host (10.0.0.1)")]
    [TestCase("host1:7400 HOST1:7410 host2:7400", "n1, n2 run on one host (host1)")]
    [TestCase("10.0.0.1:7400 10.0.0.2:7400 10.0.0.3:7400", null)]
    public void Nodes_on_one_host_are_noticed(string addresses, string? said)
    {
        var topology = Samples.Topology();
        topology = topology with { Members = [.. topology.Members.Zip(addresses.Split(' '), (member, address) => member with { Address = address })] };
        var cluster = new ClusterHealth(topology, [.. topology.Members.Select(member => Samples.Answering(topology, member.Node))]);
        Diagnosis.Of(cluster, DateTimeOffset.UnixEpoch).Select(complaint => complaint.What).SingleOrDefault(what => what.Contains("one host")).ShouldBe(said);
    }
}
