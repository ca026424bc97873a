using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Retention;

/// <summary>
/// Measures the conflict journal and the idempotency ids of a partition, and drops the oldest conflicts beyond the limit.
/// An id must stay until it expires, so <see cref="WriteChecks"/> refuses new ones instead.
/// </summary>
internal sealed class RecordRetention(NodeContext context, LocalReplica led) : IRetention, IWriteCompletion
{
    private const long IntervalNs = 5 * NodeServices.SecondNs;

    /// <summary>Measurements that only look for expired records read 2 MB a second on average.</summary>
    private const long NsPerByte = 500;

    private long _retained;
    private long _measured;
    private long _dueNs;

    /// <summary>A partition that has no such records is not read again until it gets one.</summary>
    public bool IsDue => led.Store.RetainedBytes - _retained is var added
        && (added > Math.Min(context.Options.JournalBytes, context.Options.IdBytes) / 16
            || (context.NowNs >= _dueNs && (_dueNs == 0 || added + _measured > 0)));

    public void Run()
    {
        _retained = led.Store.RetainedBytes;
        using var system = led.Store.PinSystem();
        var nowMs = context.Clock.ExpiryNowMs(system.LogTime);
        var conflicts = ConflictJournal.Measure(system, nowMs);
        var usage = led.Status.Usage;
        usage.JournalBytes = conflicts.Sum(conflict => (long)conflict.Bytes);
        usage.IdBytes = IdempotencyTable.LongLivedBytes(system, nowMs);
        _measured = usage.JournalBytes + usage.IdBytes;
        _dueNs = context.NowNs + IntervalNs + (_measured * NsPerByte);
        Drop(conflicts, usage.JournalBytes - context.Options.JournalBytes);
    }

    /// <summary>If a deletion has failed, the next run finds the same conflicts.</summary>
    public void Complete(PendingWrite write, in WriteEnd end)
    {
        write.Release();
        if (end.Verdict == WriteVerdict.Applied)
            context.Log.Warn($"partition {led.Id.Value}: the conflict journal is at its limit, so its oldest conflicts were dropped");
    }

    private void Drop(List<(byte[] Key, int Bytes)> conflicts, long excessBytes)
    {
        var deletions = new List<WriteOperation>();
        foreach (var (key, bytes) in conflicts)
        {
            if (excessBytes <= 0) break;
            deletions.Add(new WriteOperation(WriteKind.Delete, key));
            excessBytes -= bytes;
        }

        foreach (var batch in deletions.Chunk(Limits.BatchOperations))
            led.Post(replica => replica.OnWrite(PendingWrite.Of(batch, led.Id, isSystem: true, context.NowNs + IntervalNs, this)));
    }
}
