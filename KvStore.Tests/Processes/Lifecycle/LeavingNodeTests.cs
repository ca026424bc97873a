using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>
/// A cluster grows from three nodes to four and shrinks again, while clients write and read. Some clients know only the node that joins and leaves.
/// Before that node exits, it answers every request that it accepted before it learned of its removal.
/// </summary>
[TestFixture]
[Slow]
internal sealed class LeavingNodeTests
{
    private const int Guests = 16;

    /// <summary>The test reads back this many of each guest's last writes.</summary>
    private const int LastWrites = 100;

    [Test]
    public async Task A_node_joins_and_leaves_under_load()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        await using var load = await SteadyLoad.StartAsync(cluster);
        load.Advance(200);
        cluster.Add("n4");
        Kvctl.Run(cluster.Endpoints, "op", "wait", "2").Out.ShouldStartWith("n4 joins: done after");
        load.Advance(200);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [cluster["n4"].Endpoint], CoordinatorOnly = true });
        var guests = Enumerable.Range(0, Guests).Select(guest => Task.Run(() => WriteAsync(client, cluster["n4"], guest))).ToList();

        var left = Kvctl.Run(cluster.Endpoints, "cluster", "leave", "n4");
        left.ExitCode.ShouldBe(0, left.Error);
        left.Out.ShouldContain("n4 leaves: done after");
        load.Advance(200);
        cluster["n4"].WaitForExit();
        cluster["n4"].ExitCode.ShouldBe(0, cluster["n4"].Log);
        Eventually.Holds(() => cluster["n4"].Log, log => log.Contains("n4 was removed from the cluster", StringComparison.Ordinal));
        await ShouldBeTrueAsync(await Task.WhenAll(guests), cluster);
        Eventually.Holds(() => Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status"), status => status.ExitCode == 0)
            .Out.ShouldStartWith("healthy: all 3 nodes are up");
    }

    /// <summary>The outcome of a write, as its client saw it.</summary>
    private sealed record Verdict(byte[] Key, Outcome Outcome, string Message)
    {
        public override string ToString() => $"{Encoding.UTF8.GetString(Key)}: {Outcome} {Message}";
    }

    /// <summary>Writes through one node until its process exits. Fast and strong writes alternate, and each has a new key.</summary>
    private static async Task<List<Verdict>> WriteAsync(KvClient client, KvdProcess node, int guest)
    {
        var verdicts = new List<Verdict>();
        while (node.IsRunning)
        {
            var key = Encoding.UTF8.GetBytes($"guest{guest}.{verdicts.Count}");
            try
            {
                var result = await client.PutAsync(key, default, verdicts.Count % 2 == 0 ? WriteOptions.Fast : WriteOptions.Strong);
                verdicts.Add(new Verdict(key, result.Outcome, ""));
            }
            catch (KvException e)
            {
                verdicts.Add(new Verdict(key, e.Outcome, $"{e.Code}: {e.Message}"));
            }
        }

        return verdicts;
    }

    /// <summary>A graceful stop leaves no outcome unknown. Refused writes have no effect, and all others are applied.</summary>
    private static async Task ShouldBeTrueAsync(List<Verdict>[] guests, KvdCluster cluster)
    {
        guests.SelectMany(verdicts => verdicts).Where(verdict => verdict.Outcome == Outcome.Unknown).ShouldBeEmpty();
        var last = guests.SelectMany(verdicts => verdicts.TakeLast(LastWrites)).ToList();
        last.Select(verdict => verdict.Outcome).Distinct().ShouldBe([Outcome.Applied, Outcome.NotApplied], ignoreOrder: true);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [cluster["n1"].Endpoint] });
        var found = await client.GetManyAsync([.. last.Select(verdict => (ReadOnlyMemory<byte>)verdict.Key)], ReadOptions.Quorum);
        last.Where((verdict, i) => found[i].Error != KvError.None || found[i].Found != (verdict.Outcome == Outcome.Applied)).ShouldBeEmpty();
    }
}
