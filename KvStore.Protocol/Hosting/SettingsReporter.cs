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

    private (ServiceState State, RecordDigest Digest, string Reason) _last;

    public void Start()
    {
        // Few programs without a host dispose their configuration.
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
        Report(ServiceState.Behind, RecordDigest.Unknown, "it has no current records");
    }

    public void Report(ServiceState state, RecordDigest digest, string reason = "")
    {
        lock (_gate) _last = (state, digest, reason);
        Refresh();
    }

    /// <summary>Reports whether the fallback file is saved now.</summary>
    public void Refresh()
    {
        lock (_gate) _reporter.Report(_last.State, [_last.Digest], _last.Reason, file?.Problem is not null);
    }

    /// <summary>Blocks for at most a second.</summary>
    public void End(ServiceState state, string reason = "")
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        _ = _reporter.EndAsync(state, reason).Wait(s_endTimeout);
    }

    private void OnProcessExit(object? sender, EventArgs arguments)
    {
        if (Environment.ExitCode == 0) End(ServiceState.Stopped);
        else End(ServiceState.Exited, $"exited with {Environment.ExitCode}");
    }
}
