using System.Collections.Concurrent;
using KvStore.Daemon.Config;
using KvStore.Tests.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>Nine secured nodes start at once, each behind a forwarded port that counts its TLS connections.</summary>
[Slow]
internal sealed class SimultaneousStartTests
{
    private const byte TlsHandshakeRecord = 0x16;

    [Test]
    public void Nine_secured_nodes_form_their_cluster_with_few_handshakes_and_report_no_clone()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { Nodes = 9 });
        var handshakes = new ConcurrentDictionary<string, int>();
        var ports = cluster.Nodes.ConvertAll(node =>
            new PortForwarder(node.Endpoint) { Drops = first => CountAsync(node, first) });
        try
        {
            var addresses = ports.ConvertAll(port => port.Address);
            cluster.Variables[Settings.Members.EnvironmentVariable] = string.Join(',', addresses);
            foreach (var (node, address) in cluster.Nodes.Zip(addresses)) node.Start("--advertise", address);

            // kvctl would open connections of its own.
            Eventually.Holds(() => cluster.Nodes.TrueForAll(HearsAllOthers), TimeSpan.FromSeconds(90));
            var counted = handshakes.ToDictionary();
            TestContext.Out.WriteLine(string.Join(' ', counted.OrderBy(count => count.Key)));
            cluster.WaitUntilWritable();

            foreach (var node in cluster.Nodes) node.Log.ShouldNotContain("clone");
            counted.Count.ShouldBe(9);

            // The others poll n1 for as long as the slowest process takes to start.
            counted.Remove("n1");
            counted.ShouldAllBe(count => count.Value <= 80);
        }
        finally
        {
            foreach (var port in ports) port.Dispose();
        }

        Task<bool> CountAsync(KvdProcess node, byte[] first)
        {
            if (first is [TlsHandshakeRecord, ..]) handshakes.AddOrUpdate(node.Name, 1, (_, count) => count + 1);
            return Task.FromResult(false);
        }

        bool HearsAllOthers(KvdProcess node) => cluster.Nodes.All(
            other => other == node || node.Log.Contains($"{other.Name} is up", StringComparison.Ordinal));
    }
}
