using System.Globalization;
using KvStore.Daemon.Systemd;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// Notifies systemd of the service's state (sd_notify(3)) with one datagram of KEY=VALUE lines to the socket named by NOTIFY_SOCKET. Without that variable,
/// every call does nothing. A message that cannot be sent is logged, and the service continues.
/// </summary>
internal sealed class SystemdNotifier : IDisposable
{
    /// <summary>The watchdog is pinged several times per interval, so that one lost or late ping does no harm.</summary>
    private const int PingsPerInterval = 4;

    private readonly NotifySocket? _socket;
    private readonly ILogger _log;
    private Timer? _watchdog;

    private SystemdNotifier(NotifySocket? socket, TimeSpan? watchdogInterval, ILogger log) =>
        (_socket, WatchdogInterval, _log) = (socket, watchdogInterval, log);

    /// <summary>How long systemd waits for a ping before it kills the service, or null without a watchdog (WATCHDOG_USEC, WATCHDOG_PID).</summary>
    public TimeSpan? WatchdogInterval { get; }

    /// <summary>Whether systemd has started this process, and starts it again when it ends.</summary>
    public bool IsService => _socket is not null;

    /// <summary>Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.</summary>
    public static SystemdNotifier FromEnvironment(IReadOnlyDictionary<string, string> environment, ILogger log)
    {
        var socket = NotifySocket.Open(environment.GetValueOrDefault(NotifySocket.Variable));
        return new SystemdNotifier(socket, socket is null ? null : ReadWatchdogInterval(environment), log);
    }

    /// <summary>The service is up: it listens. Call it after bind, not before.</summary>
    public void Ready() => Send("READY=1");

    /// <summary>The service is about to end.</summary>
    public void Stopping() => Send("STOPPING=1");

    /// <summary>Pings systemd's watchdog, if there is one, as long as <paramref name="isAlive"/> returns true.</summary>
    public void StartWatchdog(Func<bool> isAlive)
    {
        if (WatchdogInterval is { } interval)
            _watchdog = new Timer(_ => { if (isAlive()) Send("WATCHDOG=1"); }, null, TimeSpan.Zero, interval / PingsPerInterval);
    }

    public void Dispose()
    {
        _watchdog?.Dispose();
        _socket?.Dispose();
    }

    private static TimeSpan? ReadWatchdogInterval(IReadOnlyDictionary<string, string> environment)
    {
        if (!long.TryParse(environment.GetValueOrDefault("WATCHDOG_USEC"), NumberStyles.None, CultureInfo.InvariantCulture, out var microseconds)) return null;
        if (microseconds == 0) return null;
        var forUs = !environment.TryGetValue("WATCHDOG_PID", out var pid) || pid == Environment.ProcessId.ToString(CultureInfo.InvariantCulture);
        return forUs ? TimeSpan.FromMicroseconds(microseconds) : null;
    }

    private void Send(string message)
    {
        if (_socket?.Send(message) is { } reason) _log.LogWarning("cannot notify systemd of {Message}: {Reason}", message, reason);
    }
}
