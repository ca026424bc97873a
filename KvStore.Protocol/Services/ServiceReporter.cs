using System.Buffers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Leasing;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>
/// Sends the state of a service to the cluster, at each change and at intervals. It never fails the service, and it
/// sends nothing before the first state. Any thread.
/// </summary>
/// <param name="connect">
/// Returns a client that routes, with the credentials of the watches. It is called until it succeeds. The client of a
/// watch saves a connection. The reporter disposes the client when it ends.
/// </param>
/// <param name="program">The name of the program, without its arguments.</param>
internal sealed class ServiceReporter(
    Func<CancellationToken, Task<KvClient>> connect, string program, IReadOnlyList<ServiceSource> sources)
{
    private const int MaxReasonChars = 300;

    /// <summary>Limits the reports of a service whose records change all the time.</summary>
    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(ServiceReport.IntervalMs);
    private static readonly TimeSpan s_exitTimeout = TimeSpan.FromMilliseconds(900);

    private readonly Lock _gate = new();
    private readonly TaskCompletionSource _ended = NewSignal();
    private TaskCompletionSource _changed = NewSignal();
    private Task? _running;
    private KvClient? _client;

    private ServiceReport _report = new(
        ServiceProcess.Start(program), Sequence: 0, TimeMs: 0, ServiceState.Trial, IsUnsaved: false, Reason: "",
        [.. sources.Select(source => (source, RecordDigest.Unknown))]);

    /// <summary>Sets the state. It does nothing if the state is the same as before, or the service has ended.</summary>
    /// <param name="digests">For each source, the digest of the records that the state is about.</param>
    public void Report(ServiceState state, IReadOnlyList<RecordDigest> digests, string reason = "", bool isUnsaved = false)
    {
        lock (_gate) Set(state, [.. sources.Zip(digests)], reason, isUnsaved);
    }

    /// <summary>Sends the last report. It gives up within a second.</summary>
    /// <param name="state"><see cref="ServiceState.Stopped"/> or <see cref="ServiceState.Exited"/>.</param>
    public Task EndAsync(ServiceState state, string reason = "")
    {
        lock (_gate) Set(state, _report.Sources, reason, isUnsaved: false);
        _ended.TrySetResult();
        return _running!;
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void Set(ServiceState state, IReadOnlyList<(ServiceSource, RecordDigest)> parts, string reason, bool isUnsaved)
    {
        if (reason.Length > MaxReasonChars) reason = $"{reason[..MaxReasonChars]}...";
        var next = _report with { State = state, Reason = reason, IsUnsaved = isUnsaved };
        if (_report.HasEnded || (_running is not null && next == _report && parts.SequenceEqual(_report.Sources))) return;
        _report = next with { Sources = parts };
        _changed.TrySetResult();
        _running ??= Task.Run(RunAsync);
    }

    private async Task RunAsync()
    {
        using var stop = new CancellationTokenSource();
        var repeating = RepeatAsync(stop.Token);
        await _ended.Task.ConfigureAwait(false);
        await repeating.WaitAsync(s_exitTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await stop.CancelAsync().ConfigureAwait(false);
        if (_client is not null) await _client.DisposeAsync().ConfigureAwait(false);
    }

    private async Task RepeatAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            bool isLast;
            lock (_gate) (_changed, isLast) = (NewSignal(), _report.HasEnded);
            var due = _changed.Task.WaitAsync(s_interval, stop);

            // The next report makes up for one that fails.
            await SendAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (isLast) return;
            await due.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (due.IsCompletedSuccessfully)
                await _ended.Task.WaitAsync(s_shortestPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task SendAsync(CancellationToken stop)
    {
        var client = _client ??= await connect(stop).ConfigureAwait(false);

        // An older node would count and log each report as a denied request.
        if (!await client.Admin.TakesReportsAsync(s_interval, stop).ConfigureAwait(false)) return;

        // A watch of the prefix is connected to this node, too.
        var request = new OtherRequest(FrameType.ServiceReport, EncodeLatest, isRepeatable: true);
        await client.AskAsync(client.PrimaryOf(sources[0].Prefix), request, _ => true, s_interval, stop).ConfigureAwait(false);
    }

    /// <summary>Runs for each attempt, so that a retry does not present an old state as a new one.</summary>
    private void EncodeLatest(IBufferWriter<byte> output)
    {
        lock (_gate)
        {
            _report = _report with { Sequence = _report.Sequence + 1, TimeMs = BootClock.NowMs };
            _report.Encode(output);
        }
    }
}
