using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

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
    private readonly Wakeup _sighted = new();
    private readonly ReportedRun _run;
    private readonly WatcherGroup _values;
    private readonly TurnRecord _self;
    private readonly Turn _turn;
    private readonly Action _changed;
    private readonly CtlContext _context;
    private readonly Task _following;
    private Task _writing = Task.CompletedTask;
    private KvClient? _client;

    /// <summary>Ends the present watch, so that the next round asks for the token's rights again.</summary>
    private CancellationTokenSource? _round;

    /// <summary>Why the nodes have refused the last write for good, or null.</summary>
    private string? _refusal;

    /// <summary>Whether the read after a put has succeeded. Null unless one has ended.</summary>
    private bool? _read;

    private string? _saidDenial;
    private string? _saidWait;

    /// <param name="values">The watches of the service's own keys.</param>
    /// <param name="changed">Is called on another thread when <see cref="Step"/> may have work.</param>
    public TurnKeeper(
        byte[] key, ReportedRun run, WatcherGroup values, TimeSpan trial, Action changed, CtlContext context)
    {
        (_key, _run, _values, _changed, _context) = (key, run, values, changed, context.Until(_stop.Token));
        _self = TurnRecord.OfThis(run.Reporter.Process);
        _turn = new Turn(key, _self, trial, Random.Shared);
        _following = Task.WhenAll(Task.Run(FollowAsync), Task.Run(InheritAsync));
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

    /// <returns>Whether the values were read again. The caller must take them before the next step.</returns>
    public bool TakeRead()
    {
        lock (_gate)
        {
            if (_read is not { } isFresh) return false;
            _turn.OnRead(isFresh, Now);
            _read = null;
            return isFresh;
        }
    }

    /// <returns>Whether the program may stop now.</returns>
    public bool Step(TurnNeed need)
    {
        lock (_gate)
        {
            var before = _turn.Predecessor;
            var (mayStop, write) = _turn.Step(need, Now);
            if (_turn.Predecessor != before) _sighted.Set();
            if (write is { } operation) _writing = Task.Run(() => WriteAsync(operation));
            return mayStop;
        }
    }

    /// <summary>Makes one attempt to delete the record, if this process has the turn.</summary>
    public Task ReleaseAsync()
    {
        _ = Step(TurnNeed.Release);
        return _writing;
    }

    /// <summary>Adds the turn to a report, and logs for which host the service waits.</summary>
    public ServiceStanding Amend(ServiceStanding standing)
    {
        lock (_gate) standing = _turn.Amend(standing, Now);
        var wait = standing.Marks.HasFlag(ServiceMarks.AwaitsTurn) ? standing.Reason : null;
        if (wait is TurnWait.Waiting) return standing;

        // A large fleet would log each turn on each host. The remedy is only for a halt.
        if (_saidWait is null && wait is not null && wait != _saidDenial)
            _context.Warn(ServicesDocument.Escaped(TurnWait.Of(wait)?.Detail ?? wait));
        _saidWait = wait;
        return standing;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_following, _writing);
        _stop.Dispose();
        _sighted.Dispose();
    }

    private static string Quoted(ReadOnlyMemory<byte> prefix) =>
        $"'{KeyText.Display(prefix.Span).Replace("'", "'\\''", StringComparison.Ordinal)}'";

    /// <summary>
    /// `token update` replaces whole lists, so the command repeats the present rights. No token can read all keys and
    /// write only some, so one that reads all keeps those of this service.
    /// </summary>
    private string RemedyFor(AccessToken token)
    {
        var mayWrite = token.Role == AccessRole.Write;
        ReadOnlyMemory<byte>[] written = mayWrite ? [.. token.Prefixes, _key] : [_key];
        var read = mayWrite ? token.ReadPrefixes
            : token.Prefixes is [] ? _run.Reporter.Sources.Select(source => (ReadOnlyMemory<byte>)source.Prefix)
            : token.Prefixes.Concat(token.ReadPrefixes);
        return $"sudo kvctl token update {token.Name}{(mayWrite ? "" : " --role write")}"
            + string.Concat(written.Select(prefix => $" --prefix {Quoted(prefix)}"))
            + string.Concat(read.Select(prefix => $" --read-prefix {Quoted(prefix)}"));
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

            lock (_gate) (_round, _refusal, denial) = (null, null, denial ?? _refusal);
            if (denial is null) Tell(turn => turn.OnStale());
            else Deny(denial);
            var pause = denial is null ? s_outagePause : s_denialPause;
            await Task.Delay(pause, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <returns>Why the token may not write the key. Otherwise it ends only by an exception.</returns>
    private async Task<string?> WatchAsync(CancellationToken round)
    {
        var client = _client ??= await _run.Client.ConnectAsync(_stop.Token);
        if (TurnKey.Contains(_key)) await AwaitLevelAsync(client, round);
        else if (await _context.OwnTokenAsync(client) is { } token
            && !(token.Allows(AccessRole.Write) && token.Covers(_key, writes: true)))
            return $"the token may not write '{ServiceStatus.Text(_key)}'; run: {RemedyFor(token)}";
        await foreach (var update in client.WatchAsync(_key, new WatchOptions { IsKey = true }, round))
        {
            if (update.IsStale) Tell(turn => turn.OnStale());
            else Tell(turn => turn.OnSeen(update.Find(_key)));
            _sighted.Set();
        }

        return null;
    }

    private async Task AwaitLevelAsync(KvClient client, CancellationToken round)
    {
        var topology = client.KnownTopology ?? await client.FetchTopologyAsync(default, round);
        while (topology.Level.Number < FeatureLevel.DerivedTurns)
        {
            Tell(turn => turn.OnWaived());
            await Task.Delay(s_denialPause, round);
            topology = await client.FetchTopologyAsync(default, round);
        }
    }

    /// <summary>Looks whether an earlier process with the turn has ended, for as long as there is one.</summary>
    private async Task InheritAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            using var sighted = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token, _sighted.Next());
            TurnRecord? writer;
            lock (_gate) writer = _turn.Predecessor;
            if (writer is not null)
            {
                var isLocal = writer.Precedes(_self) && writer.IsVisibleTo(_self);
                var others = isLocal ? null : await _run.AskOthersAsync(_stop.Token);
                Tell(turn => turn.OnPredecessor(writer, writer.IsWriterRunning(), others));
                _firstNews.TrySetResult();
            }

            // All instances that are done may ask about one that starts slowly.
            var pause = writer is null ? Timeout.InfiniteTimeSpan : (writer.Precedes(_self) ? 1 : 3) * s_denialPause;
            await Task.Delay(pause, sighted.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task WriteAsync(WriteOperation write)
    {
        var isApplied = await TryWriteAsync(write);
        var reads = false;
        Tell(turn => reads = turn.OnWritten(isApplied, Now));
        if (!reads) return;
        var reading = _values.ReadAgainAsync().WaitAsync(_context.Settings.Timeout + s_outagePause, _stop.Token);
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Tell(_ => _read = reading.IsCompletedSuccessfully);
    }

    private async Task<bool> TryWriteAsync(WriteOperation write)
    {
        try
        {
            await _client!.BatchAsync(new[] { write }.AsMemory(), WriteOptions.Strong, cancellation: _stop.Token);
            return true;
        }
        catch (KvException failure)
        {
            if (failure.Code is KvError.ConditionFailed or KvError.Cancelled || ServiceStatus.IsOutage(failure))
                return false;
            lock (_gate)
            {
                _refusal = $"it cannot write '{ServiceStatus.Text(_key)}': {ServiceStatus.Text(failure)}";
                _ = _round?.CancelAsync();
            }

            return false;
        }
    }

    private void Deny(string denial)
    {
        if (denial != _saidDenial) _context.Warn($"the service cannot take its turn for a change, because {denial}");
        _saidDenial = denial;
        Tell(turn => turn.OnDenied(denial));
    }

    private void Tell(Action<Turn> news)
    {
        lock (_gate)
        {
            news(_turn);
            if (_turn.Predecessor is null) _firstNews.TrySetResult();
        }

        _changed();
    }
}
