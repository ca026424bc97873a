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

    public static int SecondsOf(ITest test)
    {
        if (ValuesOf(test, Property).FirstOrDefault() is int own) return own;
        if (Debugger.IsAttached || s_longRuns.Any(name => Environment.GetEnvironmentVariable(name) is not null))
            return int.MaxValue;
        return ValuesOf(test, PropertyNames.Category).Contains(SlowAttribute.Category) ? 15 * 60 : 5 * 60;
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
