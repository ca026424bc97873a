using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Keeps a lease by the client's <see cref="LeaseSchedule"/>, in the steps of <see cref="LeaseKeeper"/>.</summary>
internal sealed class SimLease
{
    private readonly SimWriter _writer;
    private readonly LeaseSchedule _schedule;
    private readonly WriteOperation[] _renewal;

    private SimLease(SimWriter writer, HeldLease held, LeaseSchedule schedule)
    {
        (_writer, Held, _schedule) = (writer, held, schedule);
        var renew = WriteOperation.Renew(SimWriter.Utf8(held.Name), held.Id);
        _renewal = held.Lock is null ? [renew] : [renew, Check];
        held.KillAtMs = schedule.KillAtMs;
        writer.History.Leases.Add(held);
        Schedule();
    }

    public HeldLease Held { get; }

    public bool IsKept => Held.StoppedMs == long.MaxValue && (Held.Lock is null || Link.NowMs < _schedule.StopAtMs);

    /// <summary>The operation that lets a batch take effect only while this lock is held.</summary>
    public WriteOperation Check => new(WriteKind.Check, SimWriter.Utf8(Held.Name), Condition: WriteCondition.IfRevision(Held.Lock!.Results[0].Revision));

    private SimLink Link => _writer.Link;

    /// <summary>Grants a lease, and puts its name as a record in the same batch.</summary>
    /// <param name="isLock">Whether the record must be absent.</param>
    /// <param name="ended">Gets null if the write has failed, or its outcome is unknown.</param>
    public static void Grant(SimWriter writer, string name, long ttlMs, bool isLock, Action<SimLease?> ended)
    {
        var (id, schedule) = (writer.Link.Random.NextUInt64() | 1, new LeaseSchedule(ttlMs, writer.Link.NowMs));
        var put = writer.Put(name) with { Lease = id, Condition = isLock ? WriteCondition.IfAbsent : WriteCondition.None };
        writer.Write([WriteOperation.Grant(put.Key, id, TimeSpan.FromMilliseconds(ttlMs)), put], told =>
        {
            var held = new HeldLease(id, name, ttlMs, writer.Link.NowMs) { Lock = isLock ? told : null, IsPersistent = !isLock && writer.Link.LateMs == 0 };
            ended(told is { Error: KvError.None } ? new SimLease(writer, held, schedule) : null);
        });
    }

    /// <summary>Stops the renewals, as the death of the holder does.</summary>
    public void Stop() => Held.StoppedMs = Math.Min(Held.StoppedMs, Link.NowMs);

    /// <param name="before">Operations that run before the revocation, in its batch.</param>
    public void Release(params WriteOperation[] before)
    {
        Stop();
        Held.ReleasedMs = Link.NowMs;
        _writer.Write([.. before, WriteOperation.Revoke(SimWriter.Utf8(Held.Name), Held.Id)]);
    }

    private void Schedule() => Link.After(Math.Max(1, _schedule.RenewAtMs - Link.NowMs), Advance);

    private void Advance()
    {
        var sentMs = Link.NowMs;
        if (!IsKept || sentMs < _schedule.RenewAtMs) return;
        _schedule.OnSending(sentMs);
        Schedule();
        _writer.Send(Link.PrimaryOf(Held.Name), WriteMode.Strong, _renewal, _schedule.TimeoutMs, failure => OnAnswered(sentMs, failure));
    }

    private void OnAnswered(long sentMs, KvException? failure)
    {
        if (!IsKept) return;
        if (failure is null)
        {
            _schedule.OnRenewed(sentMs);
            Held.KillAtMs = _schedule.KillAtMs;
        }
        else if (failure.Code is KvError.ConditionFailed or KvError.LeaseGone) Stop();
        else
        {
            _schedule.OnFailed(Link.NowMs);
            Schedule();
        }
    }
}
