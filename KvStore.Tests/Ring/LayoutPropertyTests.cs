using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>Random changes of members, weights, zones, teams and absences.</summary>
internal sealed class LayoutPropertyTests
{
    private const int Steps = 25;

    [Test]
    [Slow]
    public void After_every_change_the_bounds_and_the_spread_hold_and_placing_again_moves_nothing()
    {
        var seeds = int.TryParse(Environment.GetEnvironmentVariable("KVD_SIM_SEEDS"), out var many) ? many : 60;
        var first = int.TryParse(Environment.GetEnvironmentVariable("KVD_SIM_FIRST"), out var given) ? given : 1;
        var kinds = new HashSet<string>();
        foreach (var seed in Enumerable.Range(first, seeds))
        {
            try
            {
                Run(new Prng((ulong)seed), kinds);
            }
            catch (Exception failure)
            {
                Assert.Fail($"KVD_SIM_FIRST={seed} KVD_SIM_SEEDS=1 ./build.sh quick {nameof(LayoutPropertyTests)}\n{failure}");
            }
        }

        if (seeds >= 60) kinds.ShouldBe(["Join", "Leave", "Replace", "Rebalance", "Rearrange", "Rebuild", "Return", "Cancel"], ignoreOrder: true);
    }

    private static void Run(Prng random, HashSet<string> kinds)
    {
        var zones = "abcde"[..random.Next(1, 6)];
        var cluster = SettledCluster.Of(
            string.Concat(Enumerable.Range(0, random.Next(3, 14)).Select(_ => zones[random.Next(zones.Length)])), 16 << random.Next(5));
        for (var step = 0; step < Steps; step++)
        {
            var (before, request) = (cluster.Topology, AnyRequest(random, cluster, zones, step));
            try
            {
                var reply = cluster.Begin(request);
                if (cluster.Topology != before) kinds.Add(request.GetType().Name);
                if (reply.Operation is { Before: not null } open && random.Chance(1, 4))
                {
                    cluster.Begin(new ChangeRequest.Cancel(open.Id));
                    Arrangement(cluster.Topology).ShouldBe(Arrangement(before));
                    kinds.Add("Cancel");
                }
            }
            catch (ChangeRefusedException)
            {
                continue;
            }

            cluster.Begin(new ChangeRequest.Finish());
            var topology = cluster.Topology;
            topology.Operations.ShouldAllBe(operation => !operation.IsOpen, $"{request}");
            PlacementRules.Check(topology);
            Transition.Placed(topology, topology.Members, topology.Wanted).Nodes.ToArray().ShouldBe(topology.Wanted.Nodes.ToArray(), $"{request}");
            if (request is not ChangeRequest.Rearrange || Arrangement(topology) == Arrangement(before)) continue;
            cluster.Begin(request);
            cluster.Topology.ShouldBeSameAs(topology, "a repeated command changes nothing");
        }
    }

    private static string Arrangement(Topology topology) =>
        string.Join(' ', topology.Members.Select(member => $"{member.Name}:{member.Zone}:{member.Team}:{member.Weight}"))
        + $" {string.Join(',', topology.Layout.PreferredZones)} {Convert.ToHexString(topology.Layout.PartitionTeams.AsSpan())}";

    private static ChangeRequest AnyRequest(Prng random, SettledCluster cluster, string zones, int step)
    {
        string Member() => cluster.Topology.Members[random.Next(cluster.Topology.Members.Length)].Name;
        string Zone() => random.Chance(1, 25) ? "" : $"{zones[random.Next(zones.Length)]}";
        string[] all = [.. cluster.Topology.Members.Select(member => member.Name)];
        switch (random.Next(11))
        {
            case 0:
                return new ChangeRequest.Join(SettledCluster.Node($"x{step}", Zone()));
            case 1:
                return new ChangeRequest.Leave(Member());
            case 2:
                return new ChangeRequest.Replace(Member(), SettledCluster.Node($"x{step}", Zone()));
            case 3:
                return new ChangeRequest.Rebalance([(Member(), (uint)random.Next(1, random.Chance(1, 5) ? 65 : 4))]);
            case 4:
                return new ChangeRequest.Rearrange { Zones = [.. all.Where(_ => random.Chance(1, 2)).Select(name => (name, Zone()))] };
            case 5:
                return new ChangeRequest.Rearrange { PreferredZones = [.. Enumerable.Range(0, random.Next(3)).Select(_ => Zone()).Distinct()] };
            case 6:
                cluster.Start(all);
                return new ChangeRequest.Rearrange { Regroups = true };
            case 7 or 8:
                cluster.Stop(Member(), Member());
                return new ChangeRequest.Rebuild([]);
            default:
                cluster.Start([.. all.Where(_ => random.Chance(2, 3))]);
                return new ChangeRequest.Return(all);
        }
    }
}
