using System.Threading.Channels;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>The method Watch. Requests, events and timers become steps in one queue, so only one loop uses the state and writes to the client.</summary>
internal sealed class WatchStream(EtcdBackend node, EtcdExchange exchange) : IWatchSink
{
    /// <summary>The id of a response that is for no watch, or for all.</summary>
    private const long NoWatch = -1;

    /// <summary>With more events than this in the queue, a watch reads the history at the pace of its client.</summary>
    private const long MaxQueuedBytes = 4 << 20;

    /// <summary>kubeadm gives etcd this interval, so that a quiet watch resumes behind the last compaction.</summary>
    private static readonly TimeSpan s_progressInterval = TimeSpan.FromSeconds(5);

    private readonly Channel<Func<ValueTask>> _steps = Channel.CreateUnbounded<Func<ValueTask>>();
    private readonly Dictionary<long, Watch> _watches = [];
    private CancellationToken _end;
    private long _queuedBytes;
    private long _nextId;
    private ulong _term;

    /// <summary>The highest revision that the stream knows of. No header has had a higher one.</summary>
    private long _revision;

    private bool _isProgressRequested;
    private bool _isProgressScheduled;
    private bool _isProgressDue;
    private bool _hasAllRequests;

    public bool IsIdle => _steps.Reader.Count == 0;

    private bool IsOver => _hasAllRequests && _watches.Count == 0 && exchange.EndsWithLastWatch;

    public static Task ServeAsync(EtcdBackend node, EtcdExchange exchange) => new WatchStream(node, exchange).RunAsync();

    public bool TryDeliver(Watch watch, List<HistoryChange> changes)
    {
        var bytes = changes.Sum(change => change.Size);
        if (Interlocked.Read(ref _queuedBytes) > MaxQueuedBytes || !exchange.Reservation.TryAdd(bytes)) return false;
        Interlocked.Add(ref _queuedBytes, bytes);
        Post(async () =>
        {
            await SendAsync(watch, changes, isLive: true);
            Interlocked.Add(ref _queuedBytes, -bytes);
            exchange.Reservation.Release(bytes);
        });
        return true;
    }

    public void OnBehind(Watch watch) => Post(() => CatchUpAsync(watch));

    public void OnProgress() => Post(() => default);

    public void OnFailure(EtcdException failure) => Post(() => throw failure);

    private static string ReasonOf(EtcdException failure) => $"rpc error: code = {failure.Code} desc = {failure.Message}";

    private void Post(Func<ValueTask> step) => _steps.Writer.TryWrite(step);

    private async Task RunAsync()
    {
        using var end = exchange.LinkEnd();
        _end = end.Token;
        var reading = ReadAsync(end.Token);
        try
        {
            while (!IsOver && await _steps.Reader.WaitToReadAsync(end.Token))
            {
                while (!end.IsCancellationRequested && _steps.Reader.TryRead(out var step)) await step();
                await SendProgressAsync();
                await exchange.FlushAsync();
            }
        }
        catch (EtcdException failure) when (failure.Kind == EtcdFailure.NoLeader && !exchange.RequiresLeader)
        {
            throw EtcdException.NoPrimary;
        }
        finally
        {
            foreach (var watch in _watches.Values) node.Watches.Remove(watch);
            await end.CancelAsync();
            await reading;
        }
    }

    /// <summary>It reads the next request when the last one is answered, so a client cannot fill the queue.</summary>
    private async Task ReadAsync(CancellationToken end)
    {
        try
        {
            while (await exchange.ReadAsync<WatchRequest>(end) is { } request)
            {
                var answered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                Post(async () =>
                {
                    await AnswerAsync(request);
                    answered.SetResult();
                });
                await answered.Task.WaitAsync(end);
            }

            Post(() =>
            {
                _hasAllRequests = true;
                return default;
            });
        }
        catch (Exception failure)
        {
            Post(() => ValueTask.FromException(failure));
        }
    }

    private async ValueTask AnswerAsync(WatchRequest request)
    {
        if (request.CreateRequest is { } create) await CreateAsync(create);
        else if (request.CancelRequest is { } cancel && _watches.TryGetValue(cancel.WatchId, out var watch)) await CancelAsync(watch, new WatchResponse());
        else if (request.ProgressRequest is not null && _watches.Count > 0)
        {
            await ReadAsync(new HistoryRequest(default, Revision: 0));
            _isProgressRequested = true;
        }
    }

    private async ValueTask CreateAsync(WatchCreateRequest request)
    {
        while (request.WatchId == 0 && _watches.ContainsKey(_nextId)) _nextId++;
        var watch = new Watch(request.WatchId == 0 ? _nextId : request.WatchId, request, this);
        var refusal = !EtcdAccess.MayRead(exchange, watch.Keys) ? ReasonOf(EtcdException.PermissionDenied)
            : watch.Keys.IsEmpty ? "mvcc: watcher range is empty"
            : _watches.ContainsKey(watch.Id) ? "mvcc: duplicate watch ID provided on the WatchStream"
            : !exchange.Reservation.TryAdd(watch.Bytes) ? ReasonOf(EtcdException.TooManyRequests)
            : null;
        if (refusal is not null)
        {
            await WriteAsync(new WatchResponse { WatchId = NoWatch, Created = true, Canceled = true, CancelReason = refusal }, _revision);
            return;
        }

        if (request.WatchId == 0) _nextId++;
        _watches.Add(watch.Id, watch);
        if (watch.WantsProgress) ScheduleProgress();
        var state = await ReadAsync(new HistoryRequest(default, Revision: 0));
        watch.Next = request.StartRevision == 0 ? state.Current + 1 : Math.Max(request.StartRevision, 1);
        await WriteAsync(new WatchResponse { WatchId = watch.Id, Created = true }, state.Current);
        if (watch.Next < state.Compacted) await CancelAsync(watch, new WatchResponse { CompactRevision = state.Compacted });
        else if (watch.Next <= state.Current || !node.Watches.TryAdd(watch, state.Current)) OnBehind(watch);
    }

    private ValueTask CancelAsync(Watch watch, WatchResponse response)
    {
        node.Watches.Remove(watch);
        _watches.Remove(watch.Id);
        exchange.Reservation.Release(watch.Bytes);
        (response.WatchId, response.Canceled) = (watch.Id, true);
        return WriteAsync(response, _revision);
    }

    /// <summary>Sends one page, so that the stream's other watches get their turn.</summary>
    private async ValueTask CatchUpAsync(Watch watch)
    {
        if (!IsOpen(watch)) return;
        var reserved = 0;
        var page = await ReadAsync(new HistoryRequest(watch.Keys, watch.Next), bytes => reserved += bytes);
        if (page.Oldest != 0) await CancelAsync(watch, new WatchResponse { CompactRevision = page.Oldest });
        else await SendAsync(watch, page.Changes.Where(watch.Wants), isLive: false);
        exchange.Reservation.Release(reserved);
        watch.Next = page.Next;
        if (IsOpen(watch) && (page.Next <= page.Current || !node.Watches.TryAdd(watch, page.Current))) OnBehind(watch);
    }

    /// <summary>A failure ends the stream as Unavailable, because a client then resumes its watches.</summary>
    private async Task<HistoryReply> ReadAsync(HistoryRequest request, Action<int>? reserved = null)
    {
        await exchange.FlushAsync();
        try
        {
            var page = await node.HistoryAsync(reserved is null ? null : exchange, request, reserved);
            (_revision, _term) = (Math.Max(_revision, page.Current), page.Term);
            return page;
        }
        catch (EtcdException failure) when (failure.Code == GrpcCode.ResourceExhausted)
        {
            throw new EtcdException(GrpcCode.Unavailable, "kvd: this node is overloaded");
        }
    }

    private async ValueTask SendAsync(Watch watch, IEnumerable<HistoryChange> changes, bool isLive)
    {
        if (!IsOpen(watch)) return;
        if (!EtcdAccess.MayRead(exchange, watch.Keys))
        {
            await CancelAsync(watch, new WatchResponse { CancelReason = ReasonOf(EtcdException.PermissionDenied) });
            return;
        }

        foreach (var response in WatchResponses.Of(watch, changes, isLive))
        {
            // Some clients resume behind the header's revision, so it must not be ahead of the events.
            var last = response.Events[^1].Kv.ModRevision;
            (_revision, watch.IsQuiet) = (Math.Max(_revision, last), false);
            await WriteAsync(response, last);
        }
    }

    /// <summary>The timer runs once, so its steps cannot fill the queue of a stream that is not read.</summary>
    private void ScheduleProgress()
    {
        if (_isProgressScheduled) return;
        _isProgressScheduled = true;
        _ = Task.Delay(s_progressInterval, _end).ContinueWith(_ => Post(OnProgressDue), TaskScheduler.Default);
    }

    private ValueTask OnProgressDue()
    {
        _isProgressScheduled = false;
        _isProgressDue = _watches.Values.Any(watch => watch.WantsProgress);
        if (_isProgressDue) ScheduleProgress();
        return default;
    }

    private async ValueTask SendProgressAsync()
    {
        if (!(_isProgressRequested || _isProgressDue) || _watches.Count == 0 || node.Watches.Progress(this, _revision) is not { } revision) return;
        _revision = revision;

        // A client resumes behind the reported revision, which must not take a watch back before its start.
        if (_isProgressRequested && _watches.Values.All(watch => watch.StartRevision <= revision))
            await WriteAsync(new WatchResponse { WatchId = NoWatch }, revision);
        foreach (var watch in _watches.Values.Where(watch => _isProgressDue && watch.WantsProgress))
        {
            if (watch.IsQuiet && watch.StartRevision <= revision) await WriteAsync(new WatchResponse { WatchId = watch.Id }, revision);
            watch.IsQuiet = true;
        }

        _isProgressRequested = _isProgressDue = false;
    }

    /// <summary>A client may have cancelled the watch, and given its id to another.</summary>
    private bool IsOpen(Watch watch) => _watches.GetValueOrDefault(watch.Id) == watch;

    private ValueTask WriteAsync(WatchResponse response, long revision)
    {
        response.Header = node.Header(revision, _term);
        return exchange.WriteAsync(response);
    }
}
