using System.Collections.Concurrent;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Runs a randomised scenario for many seeds. KVD_SIM_SEEDS and KVD_SIM_FIRST choose them.</summary>
internal static class SeededRuns
{
    /// <summary>Returns how often each thing has happened, or null after fewer seeds than usual.</summary>
    /// <param name="run">Gets a seed, and a function that counts what happens.</param>
    /// <param name="needed">What must have happened.</param>
    public static IReadOnlyDictionary<string, long>? Check(string fixture, int defaultSeeds, Action<ulong, Action<string, long>> run, params string[] needed)
    {
        var (first, seeds) = (SimulationTests.Setting("KVD_SIM_FIRST", 1), SimulationTests.Setting("KVD_SIM_SEEDS", defaultSeeds));
        var (counts, failures) = (new ConcurrentDictionary<string, long>(), new ConcurrentQueue<string>());
        Parallel.For(first, first + seeds, new ParallelOptions { MaxDegreeOfParallelism = Environment.ProcessorCount }, seed =>
        {
            try
            {
                run((ulong)seed, (what, times) => counts.AddOrUpdate(what, times, (_, sum) => sum + times));
            }
            catch (Exception failure)
            {
                failures.Enqueue($"again: KVD_SIM_FIRST={seed} KVD_SIM_SEEDS=1 ./build.sh quick {fixture}\n{failure}");
            }
        });

        TestContext.Progress.WriteLine(string.Join(", ", counts.Select(count => $"{count.Key} {count.Value}").Order(StringComparer.Ordinal)));
        failures.ShouldBeEmpty();
        if (seeds < defaultSeeds) return null;
        needed.Where(what => counts.GetValueOrDefault(what) == 0).ShouldBeEmpty("what never happens proves nothing");
        return counts;
    }
}
