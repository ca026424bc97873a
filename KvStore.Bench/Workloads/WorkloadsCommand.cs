using System.CommandLine;
using KvStore.Bench.Cluster;

namespace KvStore.Bench.Workloads;

/// <summary>`workloads`: what the operations of applications cost in kvd, etcd and Redis, and whether that grows with age.</summary>
internal static class WorkloadsCommand
{
    public static Command Create()
    {
        var common = new CommonOptions();
        var baseline = new Option<string?>("--baseline") { Description = "an earlier kvd binary to compare with, with its kvctl beside it" };
        Option<int?> rounds = CommonOptions.Count("--rounds", "alternations of the stores (default 5, with --quick 1)");
        var command = new Command("workloads", "measure the operations of applications in kvd, etcd and Redis");
        common.AddTo(command, ["kvd", "etcd", "redis"]);
        common.Stores.AcceptOnlyFromAmong("kvd", "etcd", "redis");
        return ClusterCommand.WithParts(
            command,
            common,
            [
                Part("listings", Suites.Listings),
                Part("ycsb", Suites.Ycsb),
                Part("values", static _ => Suites.Values()),
                Part("patterns", static _ => Suites.Patterns()),
                Part("listener", Suites.Listener),
                Part("deletions", Suites.Deletions),
            ],
            [
                Part("partitions", static _ => Suites.Partitions()), new AgedPart(common), new WatchersPart(common),
                new CallsPart(common, rounds),
            ]);

        SuitePart Part(string name, Func<int, Suite> suite) => new(name, suite, common, baseline, rounds);
    }
}
