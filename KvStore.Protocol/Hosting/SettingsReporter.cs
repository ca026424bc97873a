using System.Runtime.InteropServices;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Services;

namespace KvStore.Protocol.Hosting;

/// <summary>Reports the state of a configuration provider, over the client of its watch. Any thread.</summary>
internal sealed class SettingsReporter(KvClient client, string prefix, FallbackFile? file)
{
    private static readonly TimeSpan s_endTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly ServiceReporter _reporter = new(
        _ => Task.FromResult(client), AppDomain.CurrentDomain.FriendlyName, [new(Encoding.UTF8.GetBytes(prefix))]);

    private ServiceStanding _last;
    private PosixSignalRegistration[] _signals = [];

    public void Start(Action<string> warn)
    {
        if (_reporter.Problem is { } problem) warn(problem);

        // Few programs without a host dispose their configuration.
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
        if (OperatingSystem.IsLinux())
        {
            PosixSignal[] stops = [PosixSignal.SIGTERM, PosixSignal.SIGINT];
            _signals = [.. stops.Select(signal => PosixSignalRegistration.Create(signal, OnSignal))];
        }

        Report(ServiceState.Behind, RecordDigest.Unknown, "it has no current records");
    }

    public void Report(ServiceState state, RecordDigest digest, string reason = "")
    {
        lock (_gate) _last = new ServiceStanding(state, [digest], reason);
        Refresh();
    }

    /// <summary>Reports whether the fallback file is saved now.</summary>
    public void Refresh()
    {
        lock (_gate) _reporter.Report(_last with { IsUnsaved = file?.Problem is not null });
    }

    /// <summary>Blocks for at most a second.</summary>
    public void End(ServiceState state, string reason = "")
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        foreach (var signal in _signals) signal.Dispose();
        _ = _reporter.EndAsync(state, reason).Wait(s_endTimeout);
    }

    /// <summary>A signal that no handler cancels ends the process without the event ProcessExit.</summary>
    private void OnSignal(PosixSignalContext signal)
    {
        if (signal.Cancel) return;
        using var limit = new CancellationTokenSource(s_endTimeout);
        _ = Task.WaitAny([_reporter.AnnounceStopAsync(limit.Token)], s_endTimeout);
    }

    private void OnProcessExit(object? sender, EventArgs arguments)
    {
        if (Environment.ExitCode == 0) End(ServiceState.Stopped);
        else End(ServiceState.Exited, $"exited with {Environment.ExitCode}");
    }
}
