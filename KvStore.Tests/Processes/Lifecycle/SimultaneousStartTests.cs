using System.Collections.Concurrent;
using KvStore.Daemon.Config;
using KvStore.Tests.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>
/// Nine secured nodes start at once. Each is behind a forwarded port that counts its TLS connections, and delays them
/// as a busy host would.
/// </summary>
[Slow]
internal sealed class SimultaneousStartTests
{
    /// <summary>A node needs up to 32: an application and three lanes from each of the others.</summary>
    private const int MaxHandshakes = 96;

    private const byte TlsHandshakeRecord = 0x16;

    /// <summary>Longer than the timeout of a plain probe, and shorter than that of a peer link.</summary>
    private static readonly TimeSpan s_handshakeDelay = TimeSpan.FromMilliseconds(2_100);

    [Test]
    public void Nine_secured_nodes_form_their_cluster_with_few_handshakes_and_report_no_clone()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { Nodes = 9, HasFailover = true });
        var handshakes = new ConcurrentDictionary<string, int>();
        var isBusy = true;
        var ports = cluster.Nodes.ConvertAll(node =>
            new PortForwarder(node.Endpoint) { Drops = first => CountAsync(node, first) });
        try
        {
            var addresses = ports.ConvertAll(port => port.Address);
            cluster.Variables[Settings.Members.EnvironmentVariable] = string.Join(',', addresses);
            foreach (var (node, address) in cluster.Nodes.Zip(addresses)) node.Launch("--advertise", address);

            // kvctl would open connections of its own.
            Eventually.Holds(
                () => cluster.Nodes.TrueForAll(HearsAllOthers) || cluster.Nodes.Exists(node => Logs(node, "clone")));
            var counts = handshakes.Values.Order().ToList();
            TestContext.Out.WriteLine($"handshakes: {string.Join(' ', counts)}");
            foreach (var node in cluster.Nodes) node.Log.ShouldNotContain("clone");

            // The seed node has the most, because the others poll it until the slowest process has started.
            counts.Count.ShouldBe(9);
            counts[^2].ShouldBeLessThanOrEqualTo(MaxHandshakes);
            Volatile.Write(ref isBusy, false);
            cluster.WaitUntilWritable();
        }
        finally
        {
            foreach (var port in ports) port.Dispose();
        }

        async Task<bool> CountAsync(KvdProcess node, byte[] first)
        {
            if (first is not [TlsHandshakeRecord, ..]) return false;
            handshakes.AddOrUpdate(node.Name, 1, (_, count) => count + 1);
            using var delay = new PeriodicTimer(s_handshakeDelay);
            if (Volatile.Read(ref isBusy) && Logs(node, "is a member")) await delay.WaitForNextTickAsync();
            return false;
        }

        bool HearsAllOthers(KvdProcess node) =>
            cluster.Nodes.TrueForAll(other => other == node || Logs(node, $"{other.Name} is up"));
    }

    private static bool Logs(KvdProcess node, string text) => node.Log.Contains(text, StringComparison.Ordinal);
}
