using System.Diagnostics;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using NUnit.Framework.Internal;

namespace KvStore.Tests.Harness;

/// <summary>Replaces the default time limit of a test, or of each test of a fixture.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class TimeLimitAttribute(int seconds) : PropertyAttribute(Property, seconds)
{
    private const string Property = "TimeLimit";

    /// <summary>These variables make tests run for as long as the developer wants.</summary>
    private static readonly string[] s_longRuns =
    [
        "KVD_SIM_SEEDS", "KVD_SIM_CUTS", "KVD_RAFT_SEEDS", "KVD_STORAGE_SEEDS", "KVD_FUZZ_SECONDS",
        "KVD_FUZZ_LIVE_SECONDS", "KVD_STRESS_MS", "KVD_RESTARTS",
    ];

    public static TimeSpan Of(ITest test)
    {
        if (ValuesOf(test, Property).FirstOrDefault() is int own) return TimeSpan.FromSeconds(own);
        if (Debugger.IsAttached || s_longRuns.Any(name => Environment.GetEnvironmentVariable(name) is not null))
            return Timeout.InfiniteTimeSpan;
        var categories = ValuesOf(test, PropertyNames.Category).ToList();

        // At idle priority, a test may get hardly any CPU time until the real-time tests have ended.
        if (categories.Contains(InMemoryFixturesAttribute.Category)) return TimeSpan.FromMinutes(45);
        return TimeSpan.FromMinutes(categories.Contains(SlowAttribute.Category) ? 15 : 5);
    }

    private static IEnumerable<object> ValuesOf(ITest? test, string property)
    {
        for (; test is not null; test = test.Parent)
        {
            if (!test.Properties.ContainsKey(property)) continue;
            foreach (var value in test.Properties[property]) yield return value;
        }
    }
}
