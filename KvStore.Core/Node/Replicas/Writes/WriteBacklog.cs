using System.Runtime.InteropServices;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>
/// Admission by waiting time. It counts the writes that a shard or a listener has admitted and not completed. While writes complete
/// late, it limits this backlog to what completes within the target wait, and refuses the heaviest flows
/// first. docs/decisions/045-admission-by-waiting-time.md has the reasons. Not thread-safe.
/// </summary>
internal sealed class WriteBacklog(Prng random)
{
    private const long MinTargetNs = 400_000_000;

    /// <summary>A value of 16 MiB may wait for a second.</summary>
    private const long TargetNsPerByte = 60;

    /// <summary>After a stall, all writes complete late, but at once. A queue keeps them late for longer than this.</summary>
    private const long MinLateForNs = 100_000_000;

    /// <summary>The limit ends when no write has completed late for this many target waits.</summary>
    private const int ExpiryTargets = 5;

    /// <summary>
    /// A stall during an overload completes nothing, so refusals keep the limit for this long. Otherwise the backlog would
    /// grow to its limit in bytes, and the disks would then write only entries whose clients have left.
    /// </summary>
    private const long MaxStallNs = 30_000_000_000;

    /// <summary>A write costs its bytes, and this much for its CPU time.</summary>
    private const int CostPerWrite = 4 << 10;

    /// <summary>A smaller backlog fits into one sync, so its wait proves no overload.</summary>
    private const long MinQueue = 1 << 20;

    /// <summary>All primaries share each disk, and one of a few MB/s must write all their backlogs in time.</summary>
    private const long MinLimit = 128 << 10;

    private readonly Dictionary<WriteFlow, long> _flows = [];
    private WriteFlow _heaviest;
    private long _completed;
    private long _firstLateNs;
    private long _keepsLimitUntilNs;
    private LateWrite? _lastLate;

    /// <summary>An admitted write.</summary>
    /// <param name="Completed">The cost of all writes that had completed at its admission.</param>
    public readonly record struct Ticket(WriteFlow Flow, long Cost, long AdmittedNs, long Completed);

    /// <param name="CostPerNs">The throughput while it waited.</param>
    /// <param name="Completed">The cost of all writes that had completed with it.</param>
    private readonly record struct LateWrite(long EndedNs, long WaitNs, double CostPerNs, long Completed);

    /// <summary>The cost of all writes in the backlog.</summary>
    public long Cost { get; private set; }

    /// <inheritdoc cref="Runtime.NodeContext.BaseWriteNs"/>
    public long BaseWriteNs { get; set; }

    /// <summary>The limit in time for the other queues on the path of a write.</summary>
    public long MaxWaitNs => 2 * TargetNs;

    private long TargetNs => TargetNsFor(0, BaseWriteNs);

    /// <summary>Returns how long a write of this size may wait.</summary>
    public static long TargetNsFor(int bytes, long baseWriteNs) => Math.Max(MinTargetNs, Math.Max(4 * baseWriteNs, bytes * TargetNsPerByte));

    /// <summary>Whether a new write must be refused.</summary>
    public bool Refuses(in WriteFlow flow, int bytes, long nowNs)
    {
        if (Cost <= MinLimit || CurrentLate(nowNs) is not { } late || !HasQueue(late)) return false;

        // Each write that has completed in time since raises the limit, so it soon follows a rising capacity.
        var targetNs = TargetNsFor(bytes, BaseWriteNs);
        var limit = Math.Max(MinLimit, (long)(late.CostPerNs * targetNs)) + (_completed - late.Completed);

        // The chance rises up to twice the limit. With a sharp limit, the clients that have just been answered would
        // take every free place, and those that back off would starve.
        if (!IsHeavy(flow) || (long)(random.NextUInt64() % (ulong)limit) >= Cost - limit) return false;
        _keepsLimitUntilNs = Math.Min(nowNs + (ExpiryTargets * TargetNs), late.EndedNs + MaxStallNs);
        return true;
    }

    /// <summary>Whether a flow has more than half as much in the backlog as the heaviest one.</summary>
    public bool IsHeavy(in WriteFlow flow)
    {
        var (own, heaviest) = (_flows.GetValueOrDefault(flow), _flows.GetValueOrDefault(_heaviest));
        if (own > heaviest) _heaviest = flow;
        return 2 * own > heaviest;
    }

    /// <summary>Whether refusing a flow's writes would shorten the wait of the others.</summary>
    public bool IsExcess(in WriteFlow flow) => Cost > MinQueue && IsHeavy(flow);

    public Ticket TicketFor(in WriteFlow flow, int bytes, long nowNs) => new(flow, bytes + CostPerWrite, nowNs, _completed);

    public void Add(in Ticket ticket)
    {
        Cost += ticket.Cost;
        var own = CollectionsMarshal.GetValueRefOrAddDefault(_flows, ticket.Flow, out _) += ticket.Cost;
        if (2 * own > Cost) _heaviest = ticket.Flow;
    }

    /// <summary>Removes a write whose wait says nothing about the capacity.</summary>
    public void Remove(in Ticket ticket)
    {
        Cost -= ticket.Cost;
        if ((CollectionsMarshal.GetValueRefOrNullRef(_flows, ticket.Flow) -= ticket.Cost) == 0) _flows.Remove(ticket.Flow);
    }

    public void Complete(in Ticket ticket, long nowNs)
    {
        Remove(ticket);
        _completed += ticket.Cost;
        _lastLate = CurrentLate(nowNs);
        var waitNs = nowNs - ticket.AdmittedNs;
        if (Cost <= MinQueue && !(_lastLate is { } late && HasQueue(late)))
        {
            _lastLate = null;
        }
        else if (IsLate(waitNs))
        {
            if (_lastLate is null) _firstLateNs = nowNs;
            _lastLate = new LateWrite(nowNs, waitNs, (double)(_completed - ticket.Completed) / waitNs, _completed);
        }
    }

    private bool IsLate(long waitNs) => waitNs > TargetNs / 2;

    private bool HasQueue(in LateWrite last) => last.EndedNs - _firstLateNs >= MinLateForNs;

    /// <summary>The target may have risen since, because a peer reports a slow sync only after it.</summary>
    private LateWrite? CurrentLate(long nowNs)
    {
        if (nowNs < _keepsLimitUntilNs) return _lastLate;
        return _lastLate is { } late && IsLate(late.WaitNs) && nowNs - late.EndedNs < ExpiryTargets * TargetNs ? late : null;
    }
}
