using System.Diagnostics;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services.Checks;

/// <summary>Keeps a <see cref="Registration"/> while a health check succeeds.</summary>
internal sealed class CheckedRegistration(HealthCheck check, Func<Registration> create, CtlContext context)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(2);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private Registration? _registration;
    private bool _wasAccepted;
    private string? _saidRefusal;

    /// <summary>Whether a load balancer may have learnt of the program.</summary>
    public bool WasListed { get; private set; }

    /// <summary>Returns when it is cancelled, and has deleted the records.</summary>
    /// <returns>Null, or earlier, the refusal of a token that the cluster had accepted.</returns>
    public async Task<KvException?> RunAsync(CancellationToken cancellation)
    {
        var series = new CheckSeries(_clock.Elapsed);
        try
        {
            while (true)
            {
                while (!series.TryBegin(_clock.Elapsed)) await Task.Delay(PauseBefore(series), cancellation);
                series.OnResult(await check.RunAsync([], cancellation), _clock.Elapsed + s_pause);
                cancellation.ThrowIfCancellationRequested();
                if (_registration?.Refusal is { } revoked) return revoked;
                if (series.IsFailing) await EndAsync("the check has failed three times");
                else if (series.Failure is null && await BeginAsync(cancellation) is { } refusal) return refusal;
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return null;
        }
        finally
        {
            await EndAsync(reason: null);
        }
    }

    private TimeSpan PauseBefore(CheckSeries series) =>
        TimeSpan.FromMilliseconds(Math.Max(1, (series.Due!.Value - _clock.Elapsed).TotalMilliseconds));

    private async Task<KvException?> BeginAsync(CancellationToken cancellation)
    {
        if (_registration is not null) return null;
        WasListed = true;
        try
        {
            await (_registration = create()).StartAsync(cancellation);
            _wasAccepted |= _registration.IsComplete;
            ProgramSocket.TellRegistration(isRefused: false, context);
            return null;
        }
        catch (KvException refusal)
        {
            await EndAsync(reason: null);
            if (_wasAccepted && refusal.Code == KvError.Unauthorized) return refusal;
            var problem = $"cannot register the service, and tries again: {ServiceStatus.Text(refusal)}";
            if (problem != _saidRefusal) context.Warn(_saidRefusal = problem);
            using var status = new ServiceStatus(context);
            status.Show(problem);
            ProgramSocket.TellRegistration(isRefused: true, context);
            return null;
        }
    }

    private async Task EndAsync(string? reason)
    {
        if (_registration is not { } ending) return;
        _registration = null;
        if (reason is not null) ending.Say($"not registered, because {reason}");
        await ending.DisposeAsync();
    }
}
