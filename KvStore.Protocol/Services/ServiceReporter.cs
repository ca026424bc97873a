using System.Buffers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>
/// Sends the state of a service to the cluster, at each change and at intervals. It never fails the service, and it
/// sends nothing before the first state. Any thread.
/// </summary>
/// <param name="connect">
/// Returns a client that routes, with the credentials of the watches. It is called until it succeeds. The client of a
/// watch saves a connection.
/// </param>
/// <param name="program">The name of the program, without its arguments.</param>
internal sealed class ServiceReporter(
    Func<CancellationToken, Task<KvClient>> connect, string program, IReadOnlyList<ServiceSource> sources)
{
    /// <summary>Limits the reports of a service whose records change all the time.</summary>
    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(ServiceReport.IntervalMs);
    private static readonly TimeSpan s_exitTimeout = TimeSpan.FromMilliseconds(900);

    private readonly Lock _gate = new();
    private readonly TaskCompletionSource _ended = NewSignal();
    private readonly ReportComposer _composer = new(ServiceProcess.Start(program), sources, ServiceMarks.NamesLacks);
    private TaskCompletionSource _changed = NewSignal();
    private Task? _running;
    private KvClient? _client;

    /// <summary>Whether the reporter disposes the client when it ends.</summary>
    public bool OwnsClient { get; init; } = true;

    public ServiceProcess Process => _composer.Process;

    public IReadOnlyList<ServiceSource> Sources => sources;

    /// <summary>Why the service cannot report, or null.</summary>
    public string? Problem => _composer.Fits
        ? null
        : "'kvctl services' will not list this service, because its prefixes exceed the "
            + $"{ServiceReport.MaxBytes >> 10} KiB of a report: use fewer or shorter prefixes";

    /// <summary>Sets the state. It does nothing if the state is the same as before, or the service has ended.</summary>
    public void Report(ServiceStanding standing)
    {
        lock (_gate) Send(_composer.Set(standing));
    }

    /// <summary>Sends the last report. It gives up within a second.</summary>
    /// <param name="state"><see cref="ServiceState.Stopped"/> or <see cref="ServiceState.Exited"/>.</param>
    public Task EndAsync(ServiceState state, string reason = "")
    {
        lock (_gate) Send(_composer.End(state, reason));
        _ended.TrySetResult();
        return _running!;
    }

    /// <summary>Reports a stop that may not happen. If the service runs on, its next report corrects that.</summary>
    public Task AnnounceStopAsync(CancellationToken limit) => SendAsync(ServiceState.Stopped, limit);

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void Send(bool hasChanged)
    {
        if (hasChanged) _changed.TrySetResult();
        _running ??= Task.Run(RunAsync);
    }

    private async Task RunAsync()
    {
        using var stop = new CancellationTokenSource();
        var repeating = RepeatAsync(stop.Token);
        await _ended.Task.ConfigureAwait(false);
        await repeating.WaitAsync(s_exitTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await stop.CancelAsync().ConfigureAwait(false);
        if (OwnsClient && _client is not null) await _client.DisposeAsync().ConfigureAwait(false);
    }

    private async Task RepeatAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            bool isLast;
            lock (_gate) (_changed, isLast) = (NewSignal(), _composer.HasEnded);
            var due = _changed.Task.WaitAsync(s_interval, stop);

            // The next report makes up for one that fails.
            await SendAsync(state: null, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (isLast) return;
            await due.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (due.IsCompletedSuccessfully)
                await _ended.Task.WaitAsync(s_shortestPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <param name="state">Replaces the state in this report.</param>
    private async Task SendAsync(ServiceState? state, CancellationToken stop)
    {
        if (!_composer.Fits) return;
        var client = _client ??= await connect(stop).ConfigureAwait(false);

        // A watch of the prefix is connected to this node, too.
        var request = new OtherRequest(FrameType.ServiceReport, output => Encode(state, output), isRepeatable: true);
        await client.AskAsync(client.PrimaryOf(sources[0].Prefix), request, _ => true, s_interval, stop).ConfigureAwait(false);
    }

    /// <summary>Runs for each attempt, so that a retry does not present an old state as a new one.</summary>
    private void Encode(ServiceState? state, IBufferWriter<byte> output)
    {
        ServiceReport report;
        lock (_gate) report = _composer.Next(BootClock.NowMs);
        (report with { State = state ?? report.State }).Encode(output);
    }
}
