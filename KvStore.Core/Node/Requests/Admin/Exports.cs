using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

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
    /// The size of a part, unless its first record is larger. Records that are left out count, too: otherwise a part could take longer than its reader
    /// waits.
    /// </summary>
    private const int PartBytes = 1 << 20;

    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Export> _idle = [];
    private readonly FairShares _places = new(MaxExports);
    private ulong _last = starts << 32;

    private sealed record Export(ulong Id, ulong Host, LocalReplica From, PinnedRecords Records)
    {
        public uint Sent { get; set; }

        public long LastNs { get; set; }
    }

    /// <summary>Begins an export, and answers with its first part.</summary>
    public void Begin(PartitionId partition, RequestContext request) => RunElsewhere(request, () =>
    {
        var from = replicaMap.Readable(partition);
        if (!_places.TryTake(request.Client.Host, 1))
        {
            Refuse(request, KvError.Overloaded, $"{MaxExports} partitions are already being exported from this node: wait until one of these exports ends");
            return;
        }

        Export export;
        try
        {
            export = new Export(Interlocked.Increment(ref _last), request.Client.Host, from,
                ReadFrom(from, () => replicaMap.StillHeld(from, from.Store.PinRecords())));
        }
        catch
        {
            _places.Return(request.Client.Host, 1);
            throw;
        }

        Reply(export, request);
    });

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
        List<Export> silent;
        lock (_gate)
        {
            silent = [.. _idle.Values.Where(export => context.NowNs - export.LastNs > SilenceNs)];
            foreach (var export in silent) _idle.Remove(export.Id);
        }

        foreach (var export in silent) End(export);
    }

    /// <summary>Call this when no part is being read any more.</summary>
    public void Dispose()
    {
        foreach (var export in _idle.Values) End(export);
        _idle.Clear();
    }

    private void Reply(Export export, in RequestContext request)
    {
        var (records, reply) = (SpareBuffers.Rent(), SpareBuffers.Rent());
        var more = false;
        try
        {
            more = ReadFrom(export.From, () => Read(export.Records, records));
            var state = export.Records.State;
            var body = new ExportReply(context.Self.Value, export.Id, more, state.Term.Value, state.Index.Value, records.Detach());
            body.Encode(reply);
        }
        finally
        {
            // The export is stored before the reply, because the next request may come at once.
            if (more) Keep(export);
            else End(export);
            SpareBuffers.Return(records);
        }

        request.Reply(FrameType.ExportReply, reply.Written);
        SpareBuffers.Return(reply);
    }

    /// <summary>
    /// If this replica is corrupt, another one must lead the partition. The next export then reads a healthy replica, and this one is rebuilt.
    /// </summary>
    private static T ReadFrom<T>(LocalReplica replica, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (IOException cause) when (CorruptionException.Of(cause) is { } corruption)
        {
            replica.Store.Report(corruption);
            throw;
        }
    }

    /// <summary>Reads one part, and returns whether more records follow.</summary>
    private bool Read(PinnedRecords records, ByteBuffer part)
    {
        // Records that expire later are kept with their expiry, and those that have expired are gone for readers, too.
        var nowMs = context.Clock.ExpiryNowMs(records.State.LogTime);
        var writer = new WireWriter(part);
        long bytes = 0;
        for (; !records.IsAtEnd; records.Next())
        {
            var size = SnapshotRecord.HeadBytes + records.Key.Length + records.ValueBytes;
            if (bytes > 0 && bytes + size > PartBytes) break;
            bytes += size;
            var info = records.Info;

            // A restored record would outlive its lease.
            if (info.IsDead(nowMs) || info.Lease != 0) continue;
            new SnapshotRecord
            {
                Key = records.Key,
                Value = records.Value,
                WrittenAtMs = info.Revision.Timestamp.Ticks >> 16,
                ExpiresAtMs = (ulong)info.ExpiresAtMs,
            }.Write(ref writer);
        }

        writer.Complete();
        return !records.IsAtEnd;
    }

    private void Keep(Export export)
    {
        export.Sent++;
        export.LastNs = context.NowNs;
        lock (_gate) _idle.Add(export.Id, export);
    }

    private void End(Export export)
    {
        export.Records.Dispose();
        _places.Return(export.Host, 1);
    }

    /// <summary>Runs a read on a thread that may wait for the disk. The read is refused if the queue is full, or if its deadline passes there.</summary>
    /// <param name="giveUp">Called in that case.</param>
    private void RunElsewhere(RequestContext request, Action read, Action? giveUp = null)
    {
        var isPosted = context.Scans.TryPost(request.Client, 0, () =>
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
