namespace KvStore.Core.Io;

/// <summary>
/// The common beat of the process's periodic checks. Each timer that fires alone wakes several threads of the runtime, which costs an idle node more than the
/// check itself. Timers that are due at the same moment share those wake-ups.
/// </summary>
internal static class WholeSeconds
{
    /// <summary>The time until the next beat, by the clock of the runtime's timers. It is above zero and at most a second.</summary>
#pragma warning disable RS0030 // Only the daemon uses these timers, and they do not follow IClock.
    public static TimeSpan UntilNext => TimeSpan.FromMilliseconds(1_000 - (Environment.TickCount64 % 1_000));
#pragma warning restore RS0030

    /// <summary>Calls <paramref name="check"/> on the thread pool at every beat, until the result is disposed.</summary>
    public static Timer Every(Action check) => new(_ => check(), null, UntilNext, TimeSpan.FromSeconds(1));
}
