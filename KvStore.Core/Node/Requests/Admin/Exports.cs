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
/// The partitions that clients copy from this node, each as of one moment. A client asks for one part after the other. If it stops asking, its copy ends, because a
/// copy keeps old memtables and tables.
/// </summary>
/// <param name="starts">How often the node has started, so that no copy of an earlier one is taken for one of these.</param>
internal sealed class Exports(NodeContext context, ulong starts, ReplicaMap replicaMap) : IDisposable
{
    /// <summary>Copies that one host may have open at the same time. A client needs four.</summary>
    private const int MaxExports = 64;

    private const long SilenceNs = 30_000_000_000;

    /// <summary>
    /// The size of a part, unless its first record is larger. Records that are left out count, too: otherwise a part could take longer than its reader
    /// waits.
    /// </summary>
    private const int PartBytes = 1 << 20;

    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Copy> _idle = [];
    private readonly FairShares _places = new(MaxExports);
    private ulong _last = starts << 32;

    private sealed record Copy(ulong Id, ulong Host, LocalReplica From, PinnedRecords Records)
    {
        public uint Sent { get; set; }

        public long LastNs { get; set; }
    }

    /// <summary>Begins a copy, and answers with its first part.</summary>
    public void Begin(PartitionId partition, RequestContext request) => RunElsewhere(request, () =>
    {
        var from = replicaMap.Readable(partition);
        if (!_places.TryTake(request.Client.Host, 1))
        {
            Refuse(request, KvError.Overloaded, $"{MaxExports} partitions are being copied from this node already: let one of your copies end first");
            return;
        }

        Copy copy;
        try
        {
            copy = new Copy(Interlocked.Increment(ref _last), request.Client.Host, from, ReadFrom(from, () => replicaMap.StillHeld(from, from.Store.PinRecords())));
        }
        catch
        {
            _places.Return(request.Client.Host, 1);
            throw;
        }

        Reply(copy, request);
    });

    /// <summary>Answers with the next part of a copy.</summary>
    public void Continue(ExportRequest wanted, RequestContext request)
    {
        Copy? copy;
        lock (_gate) _idle.Remove(wanted.Copy, out copy);
        if (copy is null || copy.Sent != wanted.Number || copy.From.Id.Value != wanted.Partition || replicaMap.Find(copy.From.Id) != copy.From)
        {
            if (copy is not null) End(copy);
            Refuse(request, KvError.NotFound, "this copy of the partition has ended, or is not there: begin another one");
            return;
        }

        RunElsewhere(request, () => Reply(copy, request), () => End(copy));
    }

    /// <summary>Ends copies that nobody asks for.</summary>
    public void Tick()
    {
        List<Copy> silent;
        lock (_gate)
        {
            silent = [.. _idle.Values.Where(copy => context.NowNs - copy.LastNs > SilenceNs)];
            foreach (var copy in silent) _idle.Remove(copy.Id);
        }

        foreach (var copy in silent) End(copy);
    }

    /// <summary>When no part is being read any more.</summary>
    public void Dispose()
    {
        foreach (var copy in _idle.Values) End(copy);
        _idle.Clear();
    }

    private void Reply(Copy copy, in RequestContext request)
    {
        var (records, reply) = (SpareBuffers.Rent(), SpareBuffers.Rent());
        var more = false;
        try
        {
            more = ReadFrom(copy.From, () => Read(copy.Records, records));
            var state = copy.Records.State;
            var body = new ExportReply(context.Self.Value, copy.Id, more, state.Term.Value, state.Index.Value, records.Detach());
            body.Encode(reply);
        }
        finally
        {
            // Before the answer: the next request may come at once.
            if (more) Keep(copy);
            else End(copy);
            SpareBuffers.Return(records);
        }

        request.Reply(FrameType.ExportReply, reply.Written);
        SpareBuffers.Return(reply);
    }

    /// <summary>If this replica is damaged, another one must lead the partition: the next copy is then a sound one, and this replica is rebuilt.</summary>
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

    /// <summary>Whether there are more.</summary>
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
            if (info.IsDead(nowMs)) continue;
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

    private void Keep(Copy copy)
    {
        copy.Sent++;
        copy.LastNs = context.NowNs;
        lock (_gate) _idle.Add(copy.Id, copy);
    }

    private void End(Copy copy)
    {
        copy.Records.Dispose();
        _places.Return(copy.Host, 1);
    }

    /// <summary>On a thread that may wait for the disk. If there is no place for it, or none until the deadline, it is refused.</summary>
    /// <param name="giveUp">Called in that case.</param>
    private void RunElsewhere(RequestContext request, Action read, Action? giveUp = null)
    {
        var isPosted = context.Scans.TryPost(request.Client, 0, () =>
        {
            if (context.NowNs >= request.DeadlineNs)
            {
                giveUp?.Invoke();
                Refuse(request, KvError.DeadlineExceeded, Failure.DiskWasLate);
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
