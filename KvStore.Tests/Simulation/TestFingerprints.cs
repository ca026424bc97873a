using NUnit.Framework;

namespace KvStore.Tests.Simulation;

/// <summary>
/// Appends a fingerprint of each test's cluster to the file that KVD_SIM_FINGERPRINTS names. A refactoring keeps them.
/// </summary>
internal static class TestFingerprints
{
    private static readonly Lock s_gate = new();

    public static void Record(SimWorld world)
    {
        if (Environment.GetEnvironmentVariable("KVD_SIM_FINGERPRINTS") is not { Length: > 0 } path) return;
        var test = TestContext.CurrentContext.Test.FullName;
        var line = $"{test}: {world.Steps} events, final draw {world.Random.NextUInt64():x16}\n";
        lock (s_gate) File.AppendAllText(path, line);
    }
}
