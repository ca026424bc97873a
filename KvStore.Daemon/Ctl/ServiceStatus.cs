using System.Diagnostics;
using KvStore.Daemon.Systemd;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl;

/// <summary>What a long-running command is doing: the line that `systemctl status` shows, and messages on standard error. Any thread.</summary>
internal sealed class ServiceStatus(CtlContext context) : IDisposable
{
    private const int LongestText = 200;

    /// <summary>systemd drops a message of more than 4 KiB, and a character has up to three bytes.</summary>
    private const int LongestStatus = 1_300;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(500);

    private readonly NotifySocket? _systemd = NotifySocket.Open(context.Streams.Environment(NotifySocket.Variable));
    private readonly Lock _gate = new();
    private string _shown = "";
    private string? _pinned;
    private string? _quoted;

    /// <summary>Whether a status was printed. The end of that problem is then printed, too.</summary>
    public bool HasSaid { get; private set; }

    /// <summary>A key or a value as part of a status: escaped, and cut off if it is long.</summary>
    public static string Text(ReadOnlyMemory<byte> bytes) => Utf8Text.Excerpt(bytes.Span, LongestText);

    public static string Text(KvException failure) => failure.Advice.Length > 0 ? $"{failure.Message}; {failure.Advice}" : failure.Message;

    /// <summary>Whether a service should wait for a failure to pass. An address that this user may not open is no outage.</summary>
    public static bool IsOutage(KvException failure) => failure.Code == KvError.Unreachable ? failure.Retryable : failure.Code.IsRetryable();

    /// <summary>Repeats an attempt during an outage, because a service may start before the cluster does.</summary>
    /// <param name="limit">May be infinite.</param>
    public async Task<T> RetryOutagesAsync<T>(Func<Task<T>> attempt, TimeSpan limit)
    {
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                return await attempt();
            }
            catch (KvException failure) when (IsOutage(failure) && (limit < TimeSpan.Zero || Stopwatch.GetElapsedTime(start) + s_retryPause <= limit))
            {
                Say($"waiting for the cluster: {failure.Message}");
            }

            await Task.Delay(s_retryPause, context.Interrupted);
        }
    }

    /// <summary>Tells only systemd, because standard error stays empty while all is well.</summary>
    public void Show(string status) => Set(status, isLogged: false);

    /// <summary>Also prints the status, unless it is the same as before.</summary>
    public void Say(string status) => Set(status, isLogged: true);

    /// <summary>Shows a note before this status and all later ones. Null removes it.</summary>
    public void Pin(string? note)
    {
        lock (_gate)
        {
            if (note == _pinned) return;
            _pinned = note;
            Notify();
        }
    }

    /// <summary>Shows the program's own status after this one and all later ones.</summary>
    public void Quote(string status)
    {
        lock (_gate)
        {
            _quoted = status;
            Notify();
        }
    }

    public void Dispose() => _systemd?.Dispose();

    private void Notify()
    {
        var line = string.Join("; ", ((string?[])[_pinned, _shown, _quoted]).Where(part => part is [_, ..]));
        _ = _systemd?.Send($"STATUS={line[..Math.Min(line.Length, LongestStatus)].ReplaceLineEndings(" ")}");
    }

    private void Set(string status, bool isLogged)
    {
        lock (_gate)
        {
            if (status == _shown) return;
            _shown = status;
            HasSaid |= isLogged;
            Notify();
            if (isLogged) context.Say($"kvctl: {status}");
        }
    }
}
