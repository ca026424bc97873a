using KvStore.Tests;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using NUnit.Framework.Internal;

// Three at a time suits both kinds of parallel fixtures on two cores: in-memory ones, and those that mostly wait for real processes.
[assembly: LevelOfParallelism(3)]
[assembly: InMemoryFixtures]

namespace KvStore.Tests;

/// <summary>
/// Makes the fixtures in <see cref="s_folders"/> parallel, and gives them the category <c>InMemory</c>. They use
/// simulated clocks, disks and networks, so load cannot fail them, and `./build.sh test` runs them in the background. A
/// fixture opts out with <c>[NonParallelizable]</c>. All other fixtures run one at a time, unless they are marked
/// <c>[Parallelizable]</c>.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
internal sealed class InMemoryFixturesAttribute : NUnitAttribute, IApplyToTest
{
    private static readonly string[] s_folders =
        ["Daemon.Ctl.Services.Fleet", "Node", "Raft", "Ring", "Rollouts", "Simulation", "Storage"];

    /// <param name="fixture">Its full name.</param>
    public static bool Covers(string fixture) =>
        s_folders.Any(folder => fixture.StartsWith($"KvStore.Tests.{folder}.", StringComparison.Ordinal));

    public void ApplyToTest(Test test)
    {
        if (test is not TestFixture)
        {
            foreach (var child in test.Tests.Cast<Test>()) ApplyToTest(child);
        }
        else if (Covers(test.FullName) && !test.Properties.ContainsKey(PropertyNames.ParallelScope))
        {
            test.Properties.Add(PropertyNames.Category, "InMemory");
            test.Properties.Set(PropertyNames.ParallelScope, ParallelScope.Self);
        }
    }
}
