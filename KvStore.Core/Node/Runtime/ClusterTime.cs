using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// The cluster time: the median of the members' wall clocks. No single clock moves it, however wrong that clock is. When most clocks jump, it follows them.
/// </summary>
/// <remarks>
/// A peer's reading arrives with a delay, so it only bounds that peer's clock. If this node's clock lies within the bounds, the two count as equal.
/// So on hosts with synchronized clocks, the cluster's time is exactly the host's.
///
/// An even number of clocks, for example on two of three nodes, has two medians. The time then stays as it was, while it lies between them. A node
/// that has just started takes the earlier one, because a record that expires too early is lost. For the same reason, a time to live then counts
/// from the later one.
/// </remarks>
/// <param name="clock">The host's clock.</param>
/// <param name="members">See <see cref="SetMembers"/>.</param>
/// <param name="maxSkewMs">See <see cref="NodeOptions.MaxClockSkewMs"/>.</param>
/// <param name="timeoutMs">See <see cref="NodeOptions.TimeoutMs"/>.</param>
internal sealed class ClusterTime(IClock clock, int members, int maxSkewMs, int timeoutMs = 1_000) : IClock
{
    private const long Unknown = long.MinValue;

    /// <summary>Each reading of a clock is cut to whole milliseconds.</summary>
    private const long RoundingMs = 2;

    /// <summary>Two medians that differ by no more are no tie.</summary>
    private const long TieMs = 100;

    /// <summary>The most by which a tie may prolong a time to live. It covers a clock that is set to local time.</summary>
    private const long MaxTtlDelayMs = 24 * 3_600_000;

    /// <summary>The greatest time that fits into a timestamp.</summary>
    private const long LargestMs = (1L << 47) - 1;

    /// <summary>After this time, every reachable node has sent a heartbeat.</summary>
    private readonly long _waitNs = 2_000_000L * Math.Max(timeoutMs, 1_000);

    /// <summary>The last reading of each peer, or null while the peer is down.</summary>
    private readonly Dictionary<NodeId, Reading?> _peers = [];
    private long _offsetMs = Unknown;
    private long _earliestMs = long.MaxValue;
    private long _waitsSinceNs = long.MaxValue;
    private int _members = members;

    /// <summary>The latest clock that any peer has reported. It is used until <see cref="_isConfirmed"/> is set.</summary>
    private long _latestMs = Unknown;

    /// <summary>Whether the known clocks were without a tie, at least once since the start. In a tie, either half may be right.</summary>
    private volatile bool _isConfirmed;

    public long BootTimeNs => clock.BootTimeNs;

    /// <summary>Until most clocks are known, this is the earliest time of those that are.</summary>
    public long WallMs
    {
        get
        {
            var offset = Volatile.Read(ref _offsetMs);
            return BootMs + (offset == Unknown ? Math.Min(clock.WallMs - BootMs, Volatile.Read(ref _earliestMs)) : offset);
        }
    }

    /// <summary>The time of the host's own clock, for peers.</summary>
    public long OwnWallMs => clock.WallMs;

    /// <summary>How far the host's clock is ahead of the median. Any thread.</summary>
    public long SkewMs => clock.WallMs - WallMs;

    /// <summary>Whether most clocks are known. Any thread.</summary>
    public bool IsAgreed => Volatile.Read(ref _offsetMs) != Unknown;

    /// <summary>
    /// Whether the wait for peers' clocks is over: most are known without a tie, or they had enough time to arrive. A node can be elected earlier, and a wrong
    /// clock would then leave wrong times in the log. Any thread.
    /// </summary>
    public bool IsKnown => _isConfirmed || clock.BootTimeNs - _waitNs > Volatile.Read(ref _waitsSinceNs);

    /// <summary>
    /// Whether the host's clock is off by more than max_clock_skew. A few early readings prove nothing: if they did, nodes that start together would ignore
    /// each other's clocks. Any thread.
    /// </summary>
    public bool IsContradicted => IsAgreed && Math.Abs(SkewMs) > maxSkewMs;

    /// <summary>The jumps that this node has seen, and that the topology may lack. Any thread.</summary>
    internal ConcurrentQueue<ClockJump> Unreported { get; } = [];

    /// <summary>How far the cluster time is ahead of the time since boot. Null until it is confirmed.</summary>
    internal long? OffsetMs => _isConfirmed ? Volatile.Read(ref _offsetMs) : null;

    ulong IClock.KernelId => clock.KernelId;

    private long BootMs => clock.BootTimeNs / 1_000_000;

    /// <summary>The time against which expiry is checked, in ms since the Unix epoch: the later of a partition's log time and the clock. Any thread.</summary>
    public long ExpiryNowMs(ulong logTime) => ExpiryMs(logTime, WallMs);

    /// <summary>The same with one reading of <see cref="WallMs"/>, for records that must expire together.</summary>
    public static long ExpiryMs(ulong logTime, long wallMs) => Math.Max(HybridTime.MsOf(logTime), wallMs);

    /// <summary>The start of a time to live: the latest time that may be right. Any thread.</summary>
    public long TtlBeginsMs(ulong logTime) =>
        _isConfirmed ? ExpiryNowMs(logTime) : Math.Max(ExpiryNowMs(logTime), Math.Max(clock.WallMs, BootMs + Volatile.Read(ref _latestMs)));

    /// <summary>
    /// Whether a tie could make a new record expire days late. The log's time bounds that error if the earlier clock is
    /// wrong, as after a boot at 1970. Any thread.
    /// </summary>
    internal bool IsTtlInDoubt(ulong logTime) =>
        !_isConfirmed && TtlBeginsMs(logTime) - ExpiryNowMs(logTime) > MaxTtlDelayMs;

    /// <summary>Counts only the clocks of the current members from now on. Call it on the thread of <see cref="Observe"/>.</summary>
    /// <param name="members">How many nodes the cluster has: a majority of their clocks must be known.</param>
    public void SetMembers(int members, Predicate<NodeId> isMember)
    {
        _members = members;
        foreach (var gone in _peers.Keys.Where(peer => !isMember(peer)).ToList()) _peers.Remove(gone);
    }

    /// <summary>A peer has connected and will soon report its clock. A node that was alone until now waits for that. Any thread.</summary>
    public void OnPeerConnected()
    {
        if (!IsAgreed && _peers.Count == 0) Volatile.Write(ref _waitsSinceNs, clock.BootTimeNs);
    }

    /// <summary>Records a reading of a peer's clock that is at most <paramref name="maxDelayMs"/> old.</summary>
    /// <param name="isContradicted">Whether the peer knows that its clock is wrong. A node that has just started ignores such a clock.</param>
    /// <param name="maxDelayMs">Null if nothing bounds the delay. Such a reading only shows a difference above max_clock_skew.</param>
    public void Observe(NodeId peer, long wallMs, bool isContradicted, long? maxDelayMs = 0)
    {
        var reading = new Reading(Math.Clamp(wallMs, 0, LargestMs) - BootMs, Math.Clamp(maxDelayMs ?? maxSkewMs, 0, maxSkewMs));
        Volatile.Write(ref _latestMs, Math.Max(_latestMs, reading.AheadMs));
        if (isContradicted && !IsAgreed) return;
        if (maxDelayMs is not null) _peers[peer] = reading;
        else if (!reading.Allows(clock.WallMs - BootMs)) Volatile.Write(ref _earliestMs, Math.Min(_earliestMs, reading.AheadMs));
        Recompute();
    }

    /// <summary>
    /// A peer is down. Its clock may have been wrong, so its last reading no longer counts. Until it returns, it counts as agreeing with the current cluster
    /// time. Call it on the thread of <see cref="Observe"/>.
    /// </summary>
    public void OnDown(NodeId peer)
    {
        if (_isConfirmed && _peers.ContainsKey(peer)) _peers[peer] = null;
        else _peers.Remove(peer);
    }

    /// <summary>Recomputes the median. Call it on the thread of <see cref="Observe"/>.</summary>
    public void Recompute()
    {
        if (_waitsSinceNs == long.MaxValue) Volatile.Write(ref _waitsSinceNs, clock.BootTimeNs);
        var own = clock.WallMs - BootMs;
        Span<long> clocks = stackalloc long[1 + _peers.Count];
        var count = 0;
        foreach (var reading in _peers.Values) clocks[count++] = reading?.Estimate(own) ?? _offsetMs;
        clocks[count] = own;
        clocks.Sort();
        if (clocks.Length <= _members / 2)
        {
            if (_peers.Count > 0) Volatile.Write(ref _earliestMs, clocks[0] == own ? long.MaxValue : clocks[0]);
            return;
        }

        var (lower, upper) = (clocks[(clocks.Length - 1) / 2], clocks[clocks.Length / 2]);
        var offsetMs = Math.Clamp(_offsetMs, lower, upper);
        if (_isConfirmed && Math.Abs(offsetMs - _offsetMs) > ClockJump.ToleranceMs && Unreported.Count < ClockJumps.MaxCount)
            Unreported.Enqueue(new ClockJump(TimeAt(_offsetMs), TimeAt(offsetMs)));
        Volatile.Write(ref _offsetMs, offsetMs);
        if (upper - lower <= TieMs) _isConfirmed = true;
    }

    private long TimeAt(long offsetMs) => Math.Clamp(BootMs + offsetMs, 0, LargestMs);

    /// <summary>
    /// A peer's clock as an offset from this node's monotonic clock, so that it stays valid as time passes. The true offset is larger by the reading's delay.
    /// </summary>
    private readonly record struct Reading(long AheadMs, long MaxDelayMs)
    {
        public bool Allows(long aheadMs) => aheadMs >= AheadMs - RoundingMs && aheadMs <= AheadMs + MaxDelayMs + RoundingMs;

        public long Estimate(long ownMs) => Allows(ownMs) ? ownMs : AheadMs + (MaxDelayMs / 2);
    }
}
