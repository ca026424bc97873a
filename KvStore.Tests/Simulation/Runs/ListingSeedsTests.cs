using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Checkers;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// Clients fill, empty and list directories under random faults, and <see cref="ExclusionChecker"/> judges the prefix
/// index. The scans of the ordinary seeds never ask that index, because their prefixes have no separator.
/// </summary>
internal sealed class ListingSeedsTests
{
    private const int DurationMs = 20_000;
    private const int StepMs = 10;

    [Test]
    [Slow]
    public void The_prefix_index_hides_no_key() => _ = SeededRuns.Check(
        nameof(ListingSeedsTests), defaultSeeds: 8, Run, "exclusions", "exclusions after a restart", "flushes");

    private static void Run(ulong seed, Action<string, long> count)
    {
        var (scenario, random) = (Scenario.Draw(seed, DurationMs), new Prng(seed));
        using var cluster = new SimCluster(seed, scenario.Options);
        var nemesis = new Nemesis(cluster, scenario.Hosts);
        cluster.Network.Sent = (from, type, body) => nemesis.OnSent(from, type, body);
        cluster.Bootstrap(scenario.Nodes, partitions: 16);
        nemesis.Plan(scenario.Faults);
        var checkers = new HashSet<(string Host, ExclusionChecker Checker)>();
        for (var atMs = 0; atMs < DurationMs; atMs += StepMs)
        {
            var host = cluster.Hosts[random.Next(cluster.Hosts.Count)];
            if (host.Node is { } node && cluster.IsUp(node.Self.Value))
            {
                checkers.Add((host.Name, host.Process!.Runner.Exclusions!));
                Send(cluster, node.Self.Value, random);
            }

            cluster.World.RunFor(StepMs * 1_000_000L);
        }

        nemesis.Stops.Concat(nemesis.Refusals).ShouldBeEmpty();
        count("flushes", cluster.Running.Sum(node => node.Storage.ReadStatistics().Flushes));
        foreach (var starts in checkers.GroupBy(start => start.Host, start => start.Checker.Checked))
        {
            count("exclusions", starts.Sum());
            count("exclusions after a restart", starts.Skip(1).Sum());
        }
    }

    private static void Send(SimCluster cluster, int node, Prng random)
    {
        var directory = random.Chance(1, 2) ? $"{random.Next(30)}/" : $"{random.Next(30)}/{random.Next(3)}:";
        var key = $"{directory}{random.Next(2)}";
        var mode = random.Chance(1, 2) ? WriteMode.Strong : WriteMode.Fast;
        var scan = new ScanRequest
        {
            Consistency = random.Chance(1, 4) ? ReadConsistency.Quorum : ReadConsistency.Nearest,
            Prefix = Encoding.UTF8.GetBytes(directory),
        };
        _ = random.Next(6) switch
        {
            0 => cluster.Delete(node, key, mode),
            1 or 2 => cluster.Put(node, key, new string('v', random.Next(2_000)), mode),
            _ => cluster.Send(node, FrameType.Scan, scan.Encode),
        };
    }
}
