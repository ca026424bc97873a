using System.Runtime.InteropServices;
using NUnit.Framework.Interfaces;

namespace KvStore.Tests.Harness;

/// <summary>
/// Enforces the time limit of the test on the current thread. At the limit, it saves the evidence, kills the test's
/// processes and interrupts the thread. No interrupt ends a busy loop, so the watchdog then ends the whole run.
/// </summary>
internal sealed class Watchdog : IDisposable
{
    private const int TickMs = 1_000;
    private const int MaxGraceSeconds = 180;
    private const int SchedIdle = 5;

    private readonly Thread _thread = Thread.CurrentThread;
    private readonly Lock _gate = new();
    private readonly ITest _test;
    private readonly int _limitSeconds;
    private readonly Timer _timer;
    private int _secondsLeft;
    private bool _hasEnded;

    public Watchdog(ITest test)
    {
        _test = test;
        _limitSeconds = TimeLimitAttribute.SecondsOf(test);
        _secondsLeft = _limitSeconds;
        _timer = new Timer(_ => Tick());
        _timer.Change(TickMs, Timeout.Infinite);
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

    private void Tick()
    {
        lock (_gate)
        {
            if (_hasEnded) return;

            // At idle priority, a test may get no CPU time. tiers.sh raises the priority when the other tests have ended.
            if (sched_getscheduler(Environment.ProcessId) != SchedIdle && --_secondsLeft == 0) Expire();
            _timer.Change(TickMs, Timeout.Infinite);
        }
    }

    private void Expire()
    {
        if (Failure is not null) EndRun();
        Failure = $"The test has exceeded its time limit of {_limitSeconds} s.\n{Evidence.Save(_test)}";
        TestProcesses.Kill(_test);
        _thread.Interrupt();
        _secondsLeft = Math.Min(_limitSeconds, MaxGraceSeconds);
    }

    /// <summary>Prints the failure as the runner would. NUnit captures <see cref="Console.Error"/>.</summary>
    /// <remarks>The exit may cut the runner's last line short, so the report begins a new one.</remarks>
    private void EndRun()
    {
        using (var error = new StreamWriter(Console.OpenStandardError()))
            error.WriteLine($"\nfailed {_test.Name} ({_limitSeconds}s)\n{Failure}It cannot be interrupted, so the run ends.");
        Environment.Exit(1);
    }

    [DllImport("libc")]
    private static extern int sched_getscheduler(int pid);
}
