using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>The stream of a watch, as the <see cref="WatchHub"/> sees it. The hub calls it with its lock held, so it only queues.</summary>
internal interface IWatchSink
{
    /// <summary>Whether it has handled all that it was given.</summary>
    bool IsIdle { get; }

    /// <summary>Returns false if the client is too far behind.</summary>
    bool TryDeliver(Watch watch, List<HistoryChange> changes);

    /// <summary>The hub no longer serves the watch, which must read from <see cref="Watch.Next"/> on by itself.</summary>
    void OnBehind(Watch watch);

    /// <summary>The hub has advanced since <see cref="WatchHub.Progress"/> returned null.</summary>
    void OnProgress();

    void OnFailure(EtcdException failure);
}

/// <summary>One watch of a stream.</summary>
internal sealed class Watch(long id, WatchCreateRequest request, IWatchSink sink)
{
    private readonly bool _wantsPuts = !request.Filters.Contains(WatchCreateRequest.Types.Filter.Noput);
    private readonly bool _wantsDeletes = !request.Filters.Contains(WatchCreateRequest.Types.Filter.Nodelete);
    private readonly bool _wantsPrevious = request.PrevKv;

    public long Id => id;

    public IWatchSink Sink => sink;

    /// <summary>An empty key stands for the first one.</summary>
    public KeyRange Keys { get; } = EtcdKeys.RangeOf(request.Key.IsEmpty ? [0] : request.Key.Span, request.RangeEnd.Span);

    /// <summary>The revision that the client has asked for, or 0.</summary>
    public long StartRevision { get; } = request.StartRevision;

    public bool WantsProgress { get; } = request.ProgressNotify;

    public bool TakesFragments { get; } = request.Fragment;

    /// <summary>About its memory.</summary>
    public int Bytes => 512 + Keys.Start.Length + Keys.End.Length;

    /// <summary>The first revision that it has not been given. While the hub serves it, the hub's own position may be further.</summary>
    public long Next { get; set; }

    /// <summary>Whether it has had no event in this interval of progress notifications.</summary>
    public bool IsQuiet { get; set; } = true;

    public bool Wants(HistoryChange change) =>
        change.Record.ModRevision >= Next && (change.Record.IsDeletion ? _wantsDeletes : _wantsPuts) && Keys.Contains(change.Key);

    public WatchEvent EventOf(HistoryChange change) => new()
    {
        Type = change.Record.IsDeletion ? WatchEvent.Types.Type.Delete : WatchEvent.Types.Type.Put,
        Kv = KeyValues.Of(change.Key, change.Record),
        PrevKv = _wantsPrevious && change.Previous is { Value: not null } previous ? KeyValues.Of(change.Key, previous) : null,
    };
}
