using System.Threading.Channels;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>The method Watch. Requests, events and timers become steps in one queue, so only one loop uses the state and writes to the client.</summary>
/// <remarks>
/// Requests that arrive while the loop is busy form a batch, which asks the primary once. That read begins after the
/// batch's last request has arrived, so each new watch knows of all writes and compactions before it.
/// </remarks>
internal sealed class WatchStream(WatchHub hub, IWatchCall call) : IWatchSink
{
    /// <summary>The id of a response that is for no watch, or for all.</summary>
    private const long NoWatch = -1;

    /// <summary>With more events than this in the queue, a watch reads the history at the pace of its client.</summary>
    private const long MaxQueuedBytes = 4 << 20;

    /// <summary>The most memory of requests that wait for their answers.</summary>
    private const long MaxRequestBytes = 512 << 10;

    /// <summary>About the memory of a waiting request without its keys.</summary>
    private const int RequestBytes = 512;

    /// <summary>Watches that are further behind do not share a page with the others, whom it may not reach.</summary>
    private const long FewRevisions = 1_000;

    /// <summary>kubeadm gives etcd this interval, so that a quiet watch resumes behind the last compaction.</summary>
    private static readonly TimeSpan s_progressInterval = TimeSpan.FromSeconds(5);

    private readonly Channel<Func<ValueTask>> _steps = Channel.CreateUnbounded<Func<ValueTask>>();
    private readonly Dictionary<long, Watch> _watches = [];
    private readonly List<WaitingRequest> _requests = [];
    private readonly List<Watch> _behind = [];
    private CancellationToken _end;
    private long _requestBytes;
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

    /// <summary>It ends the stream as Unavailable, because a client then resumes its watches.</summary>
    private static EtcdException Overloaded => new(GrpcCode.Unavailable, "kvd: this node is overloaded");

    private bool IsOver => _hasAllRequests && _watches.Count == 0 && call.EndsWithLastWatch;

    public static async Task ServeAsync(EtcdBackend node, EtcdExchange exchange)
    {
        using var end = exchange.LinkEnd();
        try
        {
            await new WatchStream(node.Watches, new WatchCall(node, exchange)).RunAsync(end);
        }
        catch (EtcdException failure) when (failure.Kind == EtcdFailure.NoLeader && !exchange.RequiresLeader)
        {
            throw EtcdException.NoPrimary;
        }
    }

    public bool TryDeliver(Watch watch, List<HistoryChange> changes)
    {
        var bytes = changes.Sum(change => change.Size);
        if (Interlocked.Read(ref _queuedBytes) > MaxQueuedBytes || !call.TryReserve(bytes)) return false;
        Interlocked.Add(ref _queuedBytes, bytes);
        Post(async () =>
        {
            await SendAsync(watch, changes, isLive: true);
            Interlocked.Add(ref _queuedBytes, -bytes);
            call.Release(bytes);
        });
        return true;
    }

    public void OnBehind(Watch watch) => PostToBatch(_behind, watch, CatchUpAllAsync);

    public void OnProgress() => Post(() => default);

    public void OnFailure(EtcdException failure) => Post(() => throw failure);

    private static string ReasonOf(EtcdException failure) => $"rpc error: code = {failure.Code} desc = {failure.Message}";

    private void Post(Func<ValueTask> step) => _steps.Writer.TryWrite(step);

    /// <summary>The item joins its batch in a step, so that it overtakes no event in the queue.</summary>
    private void PostToBatch<T>(List<T> batch, T item, Func<ValueTask> handleBatch) => Post(() =>
    {
        if (batch.Count == 0) Post(handleBatch);
        batch.Add(item);
        return default;
    });

    /// <param name="end">Ends the stream. It is cancelled when the stream has ended.</param>
    public async Task RunAsync(CancellationTokenSource end)
    {
        _end = end.Token;
        var reading = ReadAsync(end.Token);
        try
        {
            while (!IsOver && await _steps.Reader.WaitToReadAsync(end.Token))
            {
                while (!end.IsCancellationRequested && _steps.Reader.TryRead(out var step)) await step();
                await SendProgressAsync();
                await call.FlushAsync();
            }
        }
        finally
        {
            foreach (var watch in _watches.Values) hub.Remove(watch);
            await end.CancelAsync();
            await reading;
        }
    }

    /// <summary>It reads ahead only within a limit, so a client cannot fill the queue.</summary>
    private async Task ReadAsync(CancellationToken end)
    {
        var answered = Task.CompletedTask;
        Func<ValueTask> last = OnLastRequest;
        try
        {
            while (await call.ReadAsync(end) is { } request)
            {
                // A request for progress is about the watches before it, so it ends its batch.
                var bytes = RequestBytes + request.CalculateSize();
                var readsAhead = request.ProgressRequest is null
                    && Interlocked.Read(ref _requestBytes) + bytes <= MaxRequestBytes && call.TryReserve(bytes);
                var waiting = new WaitingRequest(request, readsAhead ? bytes : 0);
                Interlocked.Add(ref _requestBytes, waiting.ReservedBytes);
                PostToBatch(_requests, waiting, AnswerAllAsync);
                answered = waiting.Answered.Task;
                if (!readsAhead) await answered.WaitAsync(end);
            }
        }
        catch (Exception failure)
        {
            last = () => ValueTask.FromException(failure);
        }

        await answered.WaitAsync(end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Post(last);
    }

    private ValueTask OnLastRequest()
    {
        _hasAllRequests = true;
        return default;
    }

    private async ValueTask AnswerAllAsync()
    {
        var confirmed = new Lazy<Task<HistoryReply>>(() => ReadAsync(new HistoryRequest(default, Revision: 0)));
        foreach (var waiting in _requests)
        {
            call.Release(waiting.ReservedBytes);
            Interlocked.Add(ref _requestBytes, -waiting.ReservedBytes);
            await AnswerAsync(waiting.Request, confirmed);
            waiting.Answered.SetResult();
        }

        _requests.Clear();
    }

    private async ValueTask AnswerAsync(WatchRequest request, Lazy<Task<HistoryReply>> confirmed)
    {
        if (request.CreateRequest is { } create) await CreateAsync(create, confirmed);
        else if (request.CancelRequest is { } cancel && _watches.TryGetValue(cancel.WatchId, out var watch))
            await CancelAsync(watch, new WatchResponse());
        else if (request.ProgressRequest is not null && _watches.Count > 0)
        {
            await confirmed.Value;
            _isProgressRequested = true;
        }
    }

    private async ValueTask CreateAsync(WatchCreateRequest request, Lazy<Task<HistoryReply>> confirmed)
    {
        while (request.WatchId == 0 && _watches.ContainsKey(_nextId)) _nextId++;
        var watch = new Watch(request.WatchId == 0 ? _nextId : request.WatchId, request, this);
        var refusal = !call.MayRead(watch.Keys) ? ReasonOf(EtcdException.PermissionDenied)
            : watch.Keys.IsEmpty ? "mvcc: watcher range is empty"
            : _watches.ContainsKey(watch.Id) ? "mvcc: duplicate watch ID provided on the WatchStream"
            : !call.TryReserve(watch.Bytes) ? ReasonOf(EtcdException.TooManyRequests)
            : null;
        if (refusal is not null)
        {
            await WriteAsync(new WatchResponse { WatchId = NoWatch, Created = true, Canceled = true, CancelReason = refusal }, _revision);
            return;
        }

        if (request.WatchId == 0) _nextId++;
        _watches.Add(watch.Id, watch);
        if (watch.WantsProgress) ScheduleProgress();
        var state = await confirmed.Value;
        watch.Next = request.StartRevision == 0 ? state.Current + 1 : Math.Max(request.StartRevision, 1);
        await WriteAsync(new WatchResponse { WatchId = watch.Id, Created = true }, state.Current);
        if (watch.Next < state.Compacted) await CancelAsync(watch, new WatchResponse { CompactRevision = state.Compacted });
        else if (watch.Next <= state.Current || !hub.TryAdd(watch, state.Current)) OnBehind(watch);
    }

    private ValueTask CancelAsync(Watch watch, WatchResponse response)
    {
        hub.Remove(watch);
        _watches.Remove(watch.Id);
        call.Release(watch.Bytes);
        (response.WatchId, response.Canceled) = (watch.Id, true);
        return WriteAsync(response, _revision);
    }

    private ValueTask CatchUpAllAsync()
    {
        foreach (var watches in _behind.GroupBy(watch => _revision - watch.Next < FewRevisions))
            Post(() => CatchUpAsync([.. watches]));
        _behind.Clear();
        return default;
    }

    /// <summary>Sends one page, so that the stream's other watches get their turn.</summary>
    /// <remarks>
    /// Several watches share a page of the range around their keys. If that does not reach the present, each goes on
    /// alone: the primary then sends only its keys, and can prove that it has missed nothing in dropped revisions.
    /// </remarks>
    private async ValueTask CatchUpAsync(List<Watch> watches)
    {
        watches.RemoveAll(watch => !IsOpen(watch));
        if (watches.Count == 0) return;
        var reserved = 0;
        var keys = KeySet.Around(watches.ConvertAll(watch => watch.Keys));
        var request = new HistoryRequest(keys, watches.Min(watch => watch.Next));
        var page = await TryReadAsync(request, bytes => reserved += bytes);
        foreach (var watch in watches)
        {
            if (page is { Oldest: 0 }) await AdvanceAsync(watch, page);
            else if (watches.Count > 1) CatchUpAlone(watch);
            else await CancelAsync(watch, new WatchResponse { CompactRevision = (page ?? throw Overloaded).Oldest });
        }

        call.Release(reserved);
    }

    private void CatchUpAlone(Watch watch) => Post(() => CatchUpAsync([watch]));

    private async ValueTask AdvanceAsync(Watch watch, HistoryReply page)
    {
        if (watch.StartRevision != 0 && IsOpen(watch)
            && page.Changes.LastOrDefault(change => watch.Wants(change) && call.IsHidden(change)) is { } hidden)
        {
            await CancelAsync(watch, new WatchResponse { CompactRevision = hidden.Record.ModRevision + 1 });
            return;
        }

        await SendAsync(watch, page.Changes.Where(watch.Wants), isLive: false);
        watch.Next = Math.Max(watch.Next, page.Next);
        if (!IsOpen(watch)) return;
        if (watch.Next <= page.Current) CatchUpAlone(watch);
        else if (!hub.TryAdd(watch, page.Current)) OnBehind(watch);
    }

    private async Task<HistoryReply> ReadAsync(HistoryRequest request) =>
        await TryReadAsync(request, reserved: null) ?? throw Overloaded;

    /// <summary>Returns null if a node is overloaded, or if there is no memory for the page.</summary>
    private async Task<HistoryReply?> TryReadAsync(HistoryRequest request, Action<int>? reserved)
    {
        await call.FlushAsync();
        try
        {
            var page = await call.HistoryAsync(request, reserved);
            (_revision, _term) = (Math.Max(_revision, page.Current), page.Term);
            return page;
        }
        catch (EtcdException failure) when (failure.Code == GrpcCode.ResourceExhausted)
        {
            return null;
        }
    }

    private async ValueTask SendAsync(Watch watch, IEnumerable<HistoryChange> changes, bool isLive)
    {
        if (!IsOpen(watch)) return;
        if (!call.MayRead(watch.Keys))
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
        if (!(_isProgressRequested || _isProgressDue) || _watches.Count == 0 || hub.Progress(this, _revision) is not { } revision) return;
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

    private ValueTask WriteAsync(WatchResponse response, long revision) => call.WriteAsync(response, revision, _term);

    private sealed record WaitingRequest(WatchRequest Request, int ReservedBytes)
    {
        public TaskCompletionSource Answered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
