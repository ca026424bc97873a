using NUnit.Framework.Interfaces;

namespace KvStore.Tests.Harness;

/// <summary>
/// Enforces the time limit of the test on the current thread. At the limit, it saves the evidence, kills the test's
/// processes and interrupts the thread. No interrupt ends a busy loop, so the watchdog then ends the whole run.
/// </summary>
internal sealed class Watchdog : IDisposable
{
    private static readonly TimeSpan s_maxGrace = TimeSpan.FromMinutes(3);

    private readonly Thread _thread = Thread.CurrentThread;
    private readonly Lock _gate = new();
    private readonly ITest _test;
    private readonly TimeSpan _limit;
    private readonly Timer _timer;
    private bool _hasEnded;

    public Watchdog(ITest test)
    {
        _test = test;
        _limit = TimeLimitAttribute.Of(test);
        _timer = new Timer(_ => Expire(), null, _limit, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Null unless the test has exceeded its limit.</summary>
    public string? Failure { get; private set; }

    /// <summary>Call it on the test's thread.</summary>
    public void Dispose()
    {
        try
        {
            lock (_gate) _hasEnded = true;
            _timer.Dispose();

            // This wait consumes an interrupt that came as the test returned. It would otherwise hit the next test.
            if (Failure is not null) _thread.Join(1);
        }
        catch (ThreadInterruptedException)
        {
            Dispose();
        }
    }

    private void Expire()
    {
        lock (_gate)
        {
            if (_hasEnded) return;
            if (Failure is not null) EndRun();
            Failure = $"The test has exceeded its time limit of {_limit.TotalSeconds} s.\n{Evidence.Save(_test)}";
            TestProcesses.Kill(_test);
            _thread.Interrupt();
            _timer.Change(_limit < s_maxGrace ? _limit : s_maxGrace, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Prints the failure as the runner would. NUnit captures <see cref="Console.Error"/>.</summary>
    private void EndRun()
    {
        using (var error = new StreamWriter(Console.OpenStandardError()))
            error.WriteLine($"failed {_test.Name} ({_limit.TotalSeconds}s)\n{Failure}It cannot be interrupted, so the run ends.");
        Environment.Exit(1);
    }
}
