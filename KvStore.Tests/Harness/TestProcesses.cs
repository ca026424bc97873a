using System.Collections.Concurrent;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using NUnit.Framework.Internal;

namespace KvStore.Tests.Harness;

/// <summary>Records which processes each test and each fixture uses.</summary>
internal static class TestProcesses
{
    private static readonly ConcurrentDictionary<ITest, ConcurrentQueue<Use>> s_uses = new();

    public static ITest CurrentTest => TestExecutionContext.CurrentContext.CurrentTest;

    /// <summary>Adds a process to the running test. During a one-time set-up, it adds it to the fixture.</summary>
    /// <param name="isShared">Whether other tests need the process after this one.</param>
    public static void Add(ITestProcess process, bool isShared = false) =>
        s_uses.GetOrAdd(CurrentTest, _ => new()).Enqueue(new Use(process, isShared));

    /// <summary>Returns the processes of the test and of its fixture.</summary>
    public static IEnumerable<ITestProcess> Of(ITest? test) =>
        test is null ? [] : Of(test.Parent).Union(UsesOf(test).Select(use => use.Process));

    public static string? FirstCrashOf(ITest test) =>
        Of(test).Select(process => process.Crash).FirstOrDefault(crash => crash is not null);

    public static void RequireNoCrash()
    {
        if (FirstCrashOf(CurrentTest) is { } crash) throw new AssertionException(crash);
    }

    /// <summary>Kills the processes that no other test needs.</summary>
    public static void Kill(ITest test)
    {
        foreach (var uses in UsesOf(test).GroupBy(use => use.Process))
            if (!uses.Any(use => use.IsShared)) uses.Key.Kill();
    }

    public static void Forget(ITest test) => s_uses.TryRemove(test, out _);

    private static Use[] UsesOf(ITest test) => s_uses.TryGetValue(test, out var uses) ? uses.ToArray() : [];

    private sealed record Use(ITestProcess Process, bool IsShared);
}
