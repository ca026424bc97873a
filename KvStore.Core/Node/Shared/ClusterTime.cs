using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Shared;

/// <summary>
/// The cluster's time. Normally this is the time of this node's wall clock. If the clocks of its peers contradict it, the cluster's time continues
/// from where they last agreed, at the speed of the monotonic clock. So it does not change when one clock jumps. When most clocks jump, it follows
/// them.
/// </summary>
/// <remarks>
/// A clock contradicts another one if they differ by more than max_clock_skew. In an even number of clocks, for example on two of three nodes,
/// neither half has a majority, so the time stays as it was. A node that has just started takes the earlier time, because a record that expires too
/// early is lost. For the same reason, a time to live then counts from the later one.
/// </remarks>
/// <param name="clock">Of the host.</param>
/// <param name="members">See <see cref="Follow"/>.</param>
/// <param name="maxSkewMs">See <see cref="NodeOptions.MaxClockSkewMs"/>.</param>
public sealed class ClusterTime(IClock clock, int members, int maxSkewMs) : IClock
{
    private const long Unknown = long.MinValue;

    /// <summary>After this time, every reachable node has been heard.</summary>
    private const long PatienceNs = 2_000_000_000;

    /// <summary>The greatest time that fits into a timestamp.</summary>
    private const long LargestMs = (1L << 47) - 1;

    // Clocks are kept as milliseconds ahead of this node's monotonic clock, so that they stay true while time passes.
    private readonly Dictionary<NodeId, long> _peers = [];
    private long _offsetMs = Unknown;
    private long _earliestMs = long.MaxValue;
    private long _waitsSinceNs = long.MaxValue;
    private int _members = members;

    /// <summary>The latest clock that a peer has told. It counts until <see cref="_isConfirmed"/>.</summary>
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

    /// <summary>How far the host's clock is ahead. Any thread.</summary>
    public long SkewMs => clock.WallMs - WallMs;

    /// <summary>Whether most clocks are known. Any thread.</summary>
    public bool IsAgreed => Volatile.Read(ref _offsetMs) != Unknown;

    /// <summary>
    /// Whether waiting for more clocks is over: most are known without a tie, or there was enough time to hear them. A node can be elected before that.
    /// A wrong clock would then leave wrong times in the log. Any thread.
    /// </summary>
    public bool IsKnown => _isConfirmed || clock.BootTimeNs - PatienceNs > Volatile.Read(ref _waitsSinceNs);

    /// <summary>
    /// Whether the peers contradict the host's clock. A few early ones prove nothing: if they did, nodes that start together would not listen to each other.
    /// Any thread.
    /// </summary>
    public bool IsContradicted => IsAgreed && Math.Abs(SkewMs) > maxSkewMs;

    private long BootMs => clock.BootTimeNs / 1_000_000;

    /// <summary>The time by which expiry is judged, in ms since the Unix epoch: that of a partition's log or of the clock, whichever is later. Any thread.</summary>
    public long ExpiryNowMs(ulong logTime) => Math.Max((long)(logTime >> 16), WallMs);

    /// <summary>From when a time to live counts: the latest time that may be right. Any thread.</summary>
    public long LifeBeginsMs(ulong logTime) =>
        _isConfirmed ? ExpiryNowMs(logTime) : Math.Max(ExpiryNowMs(logTime), Math.Max(clock.WallMs, BootMs + Volatile.Read(ref _latestMs)));

    /// <summary>Members came or went: from now on only the clocks of these count. On the thread of <see cref="Hear"/>.</summary>
    /// <param name="members">How many nodes the cluster has: a majority of their clocks must be known.</param>
    /// <param name="isMember">Whether a node is one of them.</param>
    public void Follow(int members, Predicate<NodeId> isMember)
    {
        _members = members;
        foreach (var gone in _peers.Keys.Where(peer => !isMember(peer)).ToList()) _peers.Remove(gone);
    }

    /// <summary>A peer is connected, and says in a moment what its clock reads. A node that was alone until now waits for that. Any thread.</summary>
    public void Meet()
    {
        if (!IsAgreed && _peers.Count == 0) Volatile.Write(ref _waitsSinceNs, clock.BootTimeNs);
    }

    /// <summary>A peer's clock read this a moment ago.</summary>
    /// <param name="isContradicted">Whether that peer's own peers contradict it: a node that has just started does not begin with it.</param>
    public void Hear(NodeId peer, long wallMs, bool isContradicted)
    {
        var aheadMs = Math.Clamp(wallMs, 0, LargestMs) - BootMs;
        Volatile.Write(ref _latestMs, Math.Max(_latestMs, aheadMs));
        if (isContradicted && !IsAgreed) return;
        _peers[peer] = aheadMs;
        Look();
    }

    /// <summary>Compares the host's clock with the others. On the thread of <see cref="Hear"/>.</summary>
    public void Look()
    {
        if (_waitsSinceNs == long.MaxValue) Volatile.Write(ref _waitsSinceNs, clock.BootTimeNs);
        if (1 + _peers.Count <= _members / 2)
        {
            if (_peers.Count == 0) return;
            Volatile.Write(ref _earliestMs, _peers.Values.Min());
            return;
        }

        var own = clock.WallMs - BootMs;
        var offset = _offsetMs;
        long[] clocks = [own, .. _peers.Values];
        Array.Sort(clocks);
        var (lower, upper) = (clocks[(clocks.Length - 1) / 2], clocks[clocks.Length / 2]);
        var agreed = Math.Clamp(offset, lower, upper);
        if (Math.Abs(own - agreed) <= maxSkewMs) Volatile.Write(ref _offsetMs, own);
        else if (offset == Unknown || Math.Abs(offset - agreed) > maxSkewMs) Volatile.Write(ref _offsetMs, agreed);
        if (upper - lower <= maxSkewMs) _isConfirmed = true;
    }
}
