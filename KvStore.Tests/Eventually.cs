using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace KvStore.Tests;

/// <summary>Waits for a condition that other threads or processes bring about: the only place in the tests that pauses.</summary>
internal static class Eventually
{
    private static readonly TimeSpan DefaultDeadline = TimeSpan.FromSeconds(20);

    /// <summary>
    /// Returns as soon as <paramref name="condition"/> holds. Throws a <see cref="TimeoutException"/> that names the condition if it does not
    /// hold within <paramref name="deadline"/> (default 20 s).
    /// </summary>
    public static void Holds(
        Func<bool> condition, TimeSpan? deadline = null, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        var watch = Stopwatch.StartNew();
        while (!condition())
        {
            if (watch.Elapsed > (deadline ?? DefaultDeadline)) throw new TimeoutException($"not within {deadline ?? DefaultDeadline}: {what}");
            Thread.Sleep(1);
        }
    }

    /// <inheritdoc cref="Holds"/>
    public static Task HoldsAsync(
        Func<bool> condition, TimeSpan? deadline = null, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        HoldsAsync(() => Task.FromResult(condition()), deadline, what);

    /// <inheritdoc cref="Holds"/>
    public static async Task HoldsAsync(
        Func<Task<bool>> condition, TimeSpan? deadline = null, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        var watch = Stopwatch.StartNew();
        while (!await condition())
        {
            if (watch.Elapsed > (deadline ?? DefaultDeadline)) throw new TimeoutException($"not within {deadline ?? DefaultDeadline}: {what}");
            await Task.Delay(5);
        }
    }

    /// <summary>
    /// Returns the results of endless attempts. Most attempts start a process, so a pause between them leaves the CPU to the nodes under test.
    /// </summary>
    public static IEnumerable<T> Poll<T>(Func<T> attempt)
    {
        while (true)
        {
            yield return attempt();
            Thread.Sleep(50);
        }
    }
}
