using System.Collections.Concurrent;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Backup;

/// <summary>Cuts and increments under random faults. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.</summary>
internal sealed class BackupSeedsTests
{
    private const int DefaultSeeds = 40;

    [Test]
    [Slow]
    public void Each_restore_point_is_a_state_that_the_cluster_had()
    {
        var (first, seeds) = (SimulationTests.Setting("KVD_SIM_FIRST", 1), SimulationTests.Setting("KVD_SIM_SEEDS", DefaultSeeds));
        var (counts, failures) = (new ConcurrentDictionary<string, long>(), new ConcurrentQueue<string>());
        Parallel.For(first, first + seeds, new ParallelOptions { MaxDegreeOfParallelism = Environment.ProcessorCount }, seed =>
        {
            try
            {
                BackupRun.Check((ulong)seed, (what, times) => counts.AddOrUpdate(what, times, (_, sum) => sum + times));
            }
            catch (Exception failure)
            {
                failures.Enqueue($"again: KVD_SIM_FIRST={seed} KVD_SIM_SEEDS=1 ./build.sh quick {nameof(BackupSeedsTests)}\n{failure}");
            }
        });

        TestContext.Out.WriteLine(string.Join(", ", counts.Select(count => $"{count.Key} {count.Value}").Order(StringComparer.Ordinal)));
        failures.ShouldBeEmpty();
        if (seeds < DefaultSeeds) return;
        counts["cuts"].ShouldBeGreaterThan(5 * seeds);
        string[] needed = ["failed attempts", "full partitions", "forced recoveries", "compactions", "saves beside detached writes"];
        needed.Where(what => counts.GetValueOrDefault(what) == 0).ShouldBeEmpty("what never happens proves nothing");
    }
}
