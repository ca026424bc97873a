using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Backup.Requests;

/// <summary>
/// The exports of partitions that clients read from this node, each as of one moment. A client asks for one part after the other. If it stops asking, its
/// export ends, because an export pins old memtables and tables.
/// </summary>
/// <param name="starts">How often the node has started, so that the export ids of different starts differ.</param>
internal sealed class Exports(NodeContext context, ulong starts, ReplicaMap replicaMap) : IDisposable
{
    /// <summary>The exports that one host may have open at the same time. A client needs four.</summary>
    private const int MaxExports = 64;

    private const long SilenceNs = 30_000_000_000;

    /// <summary>
    /// The exports of one partition that may wait for their first read. An increment may add one more, so that snapshots
    /// into slow pipes do not hold it up.
    /// </summary>
    private const int MaxWaiting = 2;

    /// <summary>On a full disk, an export waits no longer, because it keeps replaced tables.</summary>
    private const long FullDiskWaitNs = 10_000_000_000;

    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Export> _idle = [];
    private readonly FairShares _places = new(MaxExports);

    /// <summary>An export waits for the disk, and cannot read a part twice. So it does not run among the scans.</summary>
    private readonly WorkerPool _workers = new(context.Scheduler, "exports", context.Options.Shards);
    private ulong _last = starts << 32;

    /// <summary>Begins an export, and answers with its first part.</summary>
    public void Begin(PartitionId partition, RequestContext request) =>
        RunElsewhere(request, () => Reply(Pin(partition, LogIndex.Zero), request));

    /// <summary>Pins the applied state of a partition. It does not read the disk. The caller owns the result.</summary>
    /// <param name="since">The entry after which the changes are wanted. If they are unknown, the export is full.</param>
    /// <param name="sinceLogTime">The time of that entry, or 0.</param>
    public Export Pin(PartitionId partition, LogIndex since, ulong sinceLogTime = 0)
    {
        var from = replicaMap.Readable(partition);
        var state = replicaMap.StillHeld(from, from.Store.PinState());
        var hasDiverged = sinceLogTime != 0 && from.Store.HasDiverged(since, sinceLogTime);
        if (hasDiverged || !state.HasChangesSince(since)) since = LogIndex.Zero;
        var timeMs = context.Clock.ExpiryNowMs(state.State.LogTime);
        return new Export(Interlocked.Increment(ref _last), from, state, since, timeMs) { PinnedNs = context.NowNs };
    }

    /// <summary>Whether another export of a partition may wait. If necessary, it ends one whose client has left.</summary>
    public bool MakeRoom(PartitionId partition, bool isForIncrement)
    {
        var limit = isForIncrement ? MaxWaiting + 1 : MaxWaiting;
        List<Export> waiting;
        lock (_gate) waiting = [.. _idle.Values.Where(export => export.Reader is null && export.From.Id == partition)];
        if (waiting.Count < limit) return true;
        if (waiting.Where(export => !export.IsWanted()).MinBy(export => export.LastNs) is not { } abandoned) return false;
        Drop(abandoned.Id);
        return waiting.Count == limit;
    }

    /// <summary>Stores an export until its next part is requested.</summary>
    public void Add(Export export)
    {
        export.LastNs = context.NowNs;
        lock (_gate) _idle.Add(export.Id, export);
    }

    /// <summary>Returns null if the export has ended, or a part of it is being read.</summary>
    public Export? Find(ulong id)
    {
        lock (_gate) return _idle.GetValueOrDefault(id);
    }

    /// <summary>Resets the idle timeout of an export.</summary>
    public void Keep(ulong id)
    {
        lock (_gate)
        {
            if (!_idle.TryGetValue(id, out var export)) return;
            export.LastNs = context.NowNs;
            if (export.Reader is null) export.Pinned.ReleaseOthers();
        }
    }

    /// <summary>Ends an export, and its pause.</summary>
    public void Drop(ulong id)
    {
        Export? export;
        lock (_gate) _idle.Remove(id, out export);
        if (export?.Latch is { } latch) export.From.Post(_ => latch.IsReleased = true);
        if (export is not null) End(export);
    }

    /// <summary>Answers with the next part of an export.</summary>
    public void Continue(ExportRequest wanted, RequestContext request)
    {
        Export? export;
        lock (_gate) _idle.Remove(wanted.Copy, out export);
        if (export is null || export.Sent != wanted.Number || export.From.Id.Value != wanted.Partition || replicaMap.Find(export.From.Id) != export.From)
        {
            if (export is not null) End(export);
            Refuse(request, KvError.NotFound, "this export of the partition has expired or is unknown: start another one");
            return;
        }

        RunElsewhere(request, () => Reply(export, request), () => End(export));
    }

    /// <summary>Ends idle exports.</summary>
    public void Tick()
    {
        _workers.EndLate(context.NowNs);
        List<Export> silent;
        lock (_gate)
        {
            silent = [.. _idle.Values.Where(HasTimedOut)];
            foreach (var export in silent) _idle.Remove(export.Id);
        }

        foreach (var export in silent) End(export);
    }

    /// <summary>Waits for the parts that are being read, and ends all exports.</summary>
    public void Dispose()
    {
        _workers.Dispose();
        foreach (var export in _idle.Values) End(export);
        _idle.Clear();
    }

    private bool HasTimedOut(Export export) => context.NowNs - export.LastNs > SilenceNs
        || (export.Reader is null && context.NowNs - export.PinnedNs > FullDiskWaitNs
            && context.Storage().Pressure == WritePressure.DiskFull);

    private void Reply(Export export, in RequestContext request)
    {
        if (export.Reader is null && !_places.TryTake(request.Client.Host, 1))
        {
            End(export);
            Refuse(request, KvError.Overloaded, $"{MaxExports} partitions are already being exported from this node: wait until one of these exports ends");
            return;
        }

        export.Reader ??= request.Client.Host;
        var (records, reply) = (SpareBuffers.Rent(), SpareBuffers.Rent());
        var more = false;
        try
        {
            more = export.Read(records);
            var state = export.Pinned.State;
            var body = new ExportReply(context.Self.Value, export.Id, more, state.Term.Value, state.Index.Value, records.Detach());
            body.Encode(reply);
        }
        finally
        {
            // The export is stored before the reply, because the next request may come at once.
            if (more) Add(export);
            else End(export);
            SpareBuffers.Return(records);
        }

        request.Reply(FrameType.ExportReply, reply.Written);
        SpareBuffers.Return(reply);
    }

    private void End(Export export)
    {
        export.Dispose();
        if (export.Reader is { } host) _places.Return(host, 1);
    }

    /// <summary>Runs a read on a thread that may wait for the disk. The read is refused if the queue is full, or if its deadline passes there.</summary>
    /// <param name="giveUp">Called in that case.</param>
    private void RunElsewhere(RequestContext request, Action read, Action? giveUp = null)
    {
        var isPosted = _workers.TryPost(request.Client, 0, () =>
        {
            if (context.NowNs >= request.DeadlineNs)
            {
                giveUp?.Invoke();
                Refuse(request, KvError.DeadlineExceeded, Failure.DiskReadTimedOut);
                return;
            }

            try
            {
                read();
            }
            catch (Exception cause)
            {
                var fault = Failure.Of(cause, context.Log);
                Refuse(request, fault.Code, fault.Message);
            }
        }, request.DeadlineNs);
        if (isPosted) return;
        giveUp?.Invoke();
        Refuse(request, KvError.Overloaded, Failure.DiskIsBusy);
    }

    private void Refuse(in RequestContext request, KvError code, string message)
    {
        context.NoteRefusal(code, message);
        request.Reply(ErrorReply.Refusal(code, message, isWrite: false));
    }
}
