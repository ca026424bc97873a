using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvStore.Tests.Harness;

namespace KvStore.Tests;

/// <summary>
/// Waits for a condition that other threads or processes bring about. No other place in the tests pauses.
/// A wait fails at once if a node of its test crashes.
/// </summary>
internal static class Eventually
{
    /// <summary>The default deadline. It is so generous that a busy machine does not miss it.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    /// <summary>A short deadline. It shows that no expiry or timeout has caused the effect.</summary>
    public static readonly TimeSpan Promptly = TimeSpan.FromSeconds(20);

    /// <summary>Repeats an attempt until its result satisfies the condition, and returns that result.</summary>
    /// <param name="within">Another deadline. Pass a short one only if the time is what the test asserts.</param>
    /// <exception cref="TimeoutException">The message has the condition and the last result.</exception>
    public static T Holds<T>(
        Func<T> attempt, Func<T, bool> condition, TimeSpan? within = null,
        [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        var pacing = new Pacing(within ?? Deadline, what);
        while (true)
        {
            var result = attempt();
            if (condition(result)) return result;
            Thread.Sleep(pacing.NextPause(result));
        }
    }

    public static void Holds(
        Func<bool> condition, TimeSpan? within = null, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        Holds(condition, holds => holds, within, what);

    public static Task HoldsAsync(
        Func<bool> condition, TimeSpan? within = null, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        HoldsAsync(() => Task.FromResult(condition()), within, what);

    public static async Task HoldsAsync(
        Func<Task<bool>> condition, TimeSpan? within = null,
        [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        var pacing = new Pacing(within ?? Deadline, what);
        while (!await condition()) await Task.Delay(pacing.NextPause(false));
    }

    /// <summary>Pauses grow with the wait, so that polling leaves the CPU to the processes under test.</summary>
    private sealed class Pacing(TimeSpan deadline, string what)
    {
        private const int MaxPauseMs = 200;
        private const int MaxPauseAfterCostlyAttemptMs = 1_000;

        private readonly Stopwatch _waited = Stopwatch.StartNew();
        private long _attemptBeganMs;

        public TimeSpan NextPause(object? result)
        {
            TestProcesses.RequireNoCrash();
            if (_waited.Elapsed > deadline)
            {
                var last = result is bool ? "" : $"\nthe last result: {result}";
                throw new TimeoutException($"not within {deadline.TotalSeconds} s: {what}{last}");
            }

            var nowMs = _waited.ElapsedMilliseconds;
            var maxMs = Math.Clamp(10 * (nowMs - _attemptBeganMs), MaxPauseMs, MaxPauseAfterCostlyAttemptMs);
            var pauseMs = Math.Clamp(nowMs / 8, 1, maxMs);
            _attemptBeganMs = nowMs + pauseMs;
            return TimeSpan.FromMilliseconds(pauseMs);
        }
    }
}
