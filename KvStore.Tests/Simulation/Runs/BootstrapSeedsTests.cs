using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Random faults during a bootstrap from the configuration. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.</summary>
internal sealed class BootstrapSeedsTests
{
    [Test]
    [Slow]
    public void One_configuration_never_makes_two_clusters()
    {
        var (first, seeds) = (SimulationTests.Setting("KVD_SIM_FIRST", 1), SimulationTests.Setting("KVD_SIM_SEEDS", 100));
        var formed = 0;
        for (var seed = first; seed < first + seeds; seed++)
        {
            try
            {
                if (BootstrapRun.Check((ulong)seed)) formed++;
            }
            catch (Exception failure)
            {
                throw new AssertionException($"again: KVD_SIM_FIRST={seed} KVD_SIM_SEEDS=1 ./build.sh quick {nameof(BootstrapSeedsTests)}\n{failure}", failure);
            }
        }

        TestContext.Out.WriteLine($"{formed} of {seeds} runs ended in a whole cluster; the others lost two members");
        formed.ShouldBeGreaterThanOrEqualTo((int)seeds / 3);
    }
}
