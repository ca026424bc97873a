using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>
/// Does the I/O of a <see cref="Turn"/>: it watches the key, and sends the writes. No failure stops the program.
/// </summary>
internal sealed class TurnKeeper : IAsyncDisposable
{
    private static readonly TimeSpan s_outagePause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_denialPause = TimeSpan.FromSeconds(5);

    /// <summary>How long a start waits for the first state of the key.</summary>
    private static readonly TimeSpan s_startDelay = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _firstNews = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly byte[] _key;
    private readonly IReadOnlyList<ServiceSource> _sources;
    private readonly Turn _turn;
    private readonly Action _changed;
    private readonly SharedClient _shared;
    private readonly CtlContext _context;
    private readonly Task _following;
    private Task _writing = Task.CompletedTask;
    private KvClient? _client;

    /// <summary>Ends the present watch, so that the next round asks for the token's rights again.</summary>
    private CancellationTokenSource? _round;

    private string? _saidDenial;
    private string? _saidWait;

    /// <param name="changed">Is called on another thread when <see cref="Step"/> may have work.</param>
    public TurnKeeper(byte[] key, ReportedRun run, TimeSpan trial, Action changed, CtlContext context)
    {
        var service = run.Reporter;
        _shared = run.Client;
        (_key, _sources, _changed, _context) = (key, service.Sources, changed, context.Until(_stop.Token));
        _turn = new Turn(key, TurnRecord.OfThis(service.Process), trial, Random.Shared);
        _following = Task.Run(FollowAsync);
    }

    /// <inheritdoc cref="Turn.IsGranted"/>
    public bool IsGranted
    {
        get
        {
            lock (_gate) return _turn.IsGranted;
        }
    }

    /// <summary>The time until <see cref="Step"/> or <see cref="Amend"/> has news, or null.</summary>
    public TimeSpan? UntilDue
    {
        get
        {
            var now = Now;
            lock (_gate) return (_turn.Due ?? (_turn.PatienceEnd > now ? _turn.PatienceEnd : null)) - now;
        }
    }

    private static TimeSpan Now => TimeSpan.FromMilliseconds(BootClock.NowMs);

    /// <summary>Returns whether another process is known to have the turn.</summary>
    public async Task<bool> IsTakenAsync()
    {
        await _firstNews.Task.WaitAsync(s_startDelay).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate) return _turn.IsTaken;
    }

    /// <returns>Whether the program may stop now.</returns>
    public bool Step(TurnNeed need)
    {
        lock (_gate)
        {
            var (mayStop, write) = _turn.Step(need, Now);
            if (write is { } operation) _writing = Task.Run(() => WriteAsync(operation));
            return mayStop;
        }
    }

    /// <summary>Adds the turn to a report, and logs for which host the service waits.</summary>
    public ServiceStanding Amend(ServiceStanding standing)
    {
        lock (_gate) standing = _turn.Amend(standing, Now);
        var wait = standing.Marks.HasFlag(ServiceMarks.AwaitsTurn) ? standing.Reason : null;
        if (wait is TurnWait.Waiting) return standing;

        // A large fleet would log each turn on each host.
        if (_saidWait is null && wait != _saidDenial) _context.Warn(wait);
        _saidWait = wait;
        return standing;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_following, _writing);
        _stop.Dispose();
    }

    /// <summary>
    /// `token update` replaces whole lists, so the command repeats the present rights. No token can read all keys and
    /// write only some, so one that reads all keeps those of this service.
    /// </summary>
    private string RemedyFor(AccessToken token)
    {
        var mayWrite = token.Role == AccessRole.Write;
        ReadOnlyMemory<byte>[] written = mayWrite ? [.. token.Prefixes, _key] : [_key];
        var read = mayWrite ? token.ReadPrefixes
            : token.Prefixes is [] ? _sources.Select(source => (ReadOnlyMemory<byte>)source.Prefix)
            : token.Prefixes.Concat(token.ReadPrefixes);
        return $"sudo kvctl token update {token.Name}{(mayWrite ? "" : " --role write")}"
            + string.Concat(written.Select(prefix => $" --prefix {KeyEncoding.ForShell(prefix.Span)}"))
            + string.Concat(read.Select(prefix => $" --read-prefix {KeyEncoding.ForShell(prefix.Span)}"));
    }

    private async Task FollowAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            using var round = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            lock (_gate) _round = round;
            string? denial = null;
            try
            {
                denial = await WatchAsync(round.Token);
            }
            catch (KvException failure) when (failure.Code == KvError.Unauthorized && !failure.HasOtherKey)
            {
                denial = $"the token is refused for '{ServiceStatus.Text(_key)}': 'kvctl token update' can allow it";
            }
            catch (Exception failure) when (failure is KvException or OperationCanceledException)
            {
                // The watches of the service's own keys say why the cluster is unavailable.
            }

            lock (_gate) _round = null;
            if (denial is null) Tell(turn => turn.OnStale());
            else Deny(denial);
            var pause = denial is null ? s_outagePause : s_denialPause;
            await Task.Delay(pause, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <returns>Why the token may not write the key. Otherwise it ends only by an exception.</returns>
    private async Task<string?> WatchAsync(CancellationToken round)
    {
        var client = _client ??= await _shared.ConnectAsync(_stop.Token);
        if (await _context.OwnTokenAsync(client) is { } token
            && !(token.Allows(AccessRole.Write) && token.Covers(_key, writes: true)))
            return $"the token may not write '{ServiceStatus.Text(_key)}'; run: {RemedyFor(token)}";
        await foreach (var update in client.WatchAsync(_key, new WatchOptions { IsKey = true }, round))
        {
            if (update.IsStale) Tell(turn => turn.OnStale());
            else if (!update.Records.TryGetValue(_key, out var record)) Tell(turn => turn.OnSeen(null));
            else Tell(turn => turn.OnSeen(record, TurnRecord.Decode(record.Value)?.IsWriterRunning() == true));
        }

        return null;
    }

    private async Task WriteAsync(WriteOperation write)
    {
        var isApplied = false;
        try
        {
            await _client!.BatchAsync(new[] { write }.AsMemory(), WriteOptions.Strong, cancellation: _stop.Token);
            isApplied = true;
        }
        catch (KvException failure)
        {
            if (failure.Code == KvError.Unauthorized) EndRound();
            if (failure.Code is not (KvError.ConditionFailed or KvError.Cancelled) && !ServiceStatus.IsOutage(failure))
                _context.Warn($"cannot write '{ServiceStatus.Text(_key)}': {ServiceStatus.Text(failure)}");
        }

        Tell(turn => turn.OnWritten(isApplied, Now));
    }

    private void EndRound()
    {
        lock (_gate) _ = _round?.CancelAsync();
    }

    private void Deny(string denial)
    {
        if (denial != _saidDenial) _context.Warn($"--rolling cannot apply changes, because {denial}");
        _saidDenial = denial;
        Tell(turn => turn.OnDenied(denial));
    }

    private void Tell(Action<Turn> news)
    {
        lock (_gate) news(_turn);
        _firstNews.TrySetResult();
        _changed();
    }
}
