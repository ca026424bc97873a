using System.Globalization;
using System.Runtime.InteropServices;
using KvStore.Daemon.Systemd;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>
/// Does for a service manager what the command would, while none runs: it feeds the watchdog, and survives the SIGHUP
/// of a reload. A running command must feed the watchdog itself, so that a hang is noticed.
/// </summary>
internal sealed class WatchdogFeeder : IDisposable
{
    public const string WatchdogPidVariable = "WATCHDOG_PID";

    private const int PingsPerInterval = 4;

    private readonly NotifySocket? _systemd;
    private readonly Timer? _watchdog;
    private readonly PosixSignalRegistration? _reload;

    public WatchdogFeeder(Func<string, string?> environment)
    {
        _systemd = NotifySocket.Open(environment(NotifySocket.Variable));

        // On a terminal, SIGHUP means that the user has gone.
        if (_systemd is not null || !ProcessStatus.Own.HasTerminal)
            _reload = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal => signal.Cancel = true);

        if (OwnsWatchdog(environment) && ulong.TryParse(environment("WATCHDOG_USEC"), out var us) && us > 0)
            _watchdog = new Timer(_ => Feed(), null, 0, (int)Math.Clamp(us / 1000 / PingsPerInterval, 1, 60_000));
    }

    /// <summary>Whether the watchdog, if there is one, is meant for this process (sd_watchdog_enabled(3)).</summary>
    public static bool OwnsWatchdog(Func<string, string?> environment) =>
        environment(WatchdogPidVariable) is not { } pid
        || pid == Environment.ProcessId.ToString(CultureInfo.InvariantCulture);

    public void Dispose()
    {
        _reload?.Dispose();
        _watchdog?.Dispose();
        _systemd?.Dispose();
    }

    private void Feed()
    {
        if (!ChildProcess.IsServing) _ = _systemd?.Send("WATCHDOG=1");
    }
}
