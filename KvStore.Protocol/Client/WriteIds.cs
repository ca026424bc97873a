using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// Makes the idempotency ids of a client's strong writes. With them it can send a write again whose answer did not come, and hears what became of the
/// first attempt.
/// </summary>
/// <remarks>
/// The cluster has to remember an id until its end. So an id ends soon after the request's deadline. What it lasts longer makes up for what this client does
/// not know exactly: the time of the cluster.
/// </remarks>
/// <param name="wall">The host's clock, right or wrong. Unlike that of <see cref="Deadline"/>, it goes on while the host sleeps.</param>
internal sealed class WriteIds(TimeProvider wall)
{
    private const ulong SpareMs = 60_000;
    private const ulong LongestMs = IdempotencyId.LongestMs - (2 * SpareMs);
    private const long Unknown = long.MinValue;

    /// <summary>Of this client, then the number of the write (big-endian).</summary>
    private readonly byte[] _name = [.. RandomNumberGenerator.GetBytes(sizeof(ulong)), 0, 0, 0, 0];
    private long _aheadMs = Unknown;
    private long _wallAheadMs;
    private volatile bool _areTaken;
    private uint _count;

    /// <summary>The cluster's time, in milliseconds since the Unix epoch. 0 as long as no node has told it, or none since the host slept.</summary>
    public ulong NowMs => Volatile.Read(ref _aheadMs) is not Unknown and var aheadMs && Math.Abs(WallAheadMs - Volatile.Read(ref _wallAheadMs)) < (long)SpareMs / 2
        ? (ulong)(Deadline.NowMs + aheadMs)
        : 0;

    private long WallAheadMs => wall.GetUtcNow().ToUnixTimeMilliseconds() - Deadline.NowMs;

    /// <summary>An id for a new write. None if the cluster does not know ids, or nobody has told its time.</summary>
    public IdempotencyId Next(Deadline deadline)
    {
        var nowMs = NowMs;
        if (nowMs == 0) return default;
        Span<byte> name = stackalloc byte[_name.Length];
        _name.CopyTo(name);
        BinaryPrimitives.WriteUInt32BigEndian(name[sizeof(ulong)..], Interlocked.Increment(ref _count));
        return IdempotencyId.Of(nowMs + Math.Min((ulong)deadline.RemainingMs, LongestMs) + SpareMs, name);
    }

    /// <summary>A node has greeted this client. If it has just started, it may not know the time yet.</summary>
    public void Observe(HelloAck handshake)
    {
        if ((handshake.Features & Features.KnowsIds) == 0) return;
        _areTaken = true;
        Observe(handshake.TimeMs);
    }

    /// <summary>An answer tells of a time that the cluster has reached. It never goes back.</summary>
    public void Observe(WireRevision revision)
    {
        if (_areTaken) Observe(revision.Ticks >> 16);
    }

    /// <summary>If another thread is faster, the next answer tells again.</summary>
    private void Observe(ulong clusterMs)
    {
        if (clusterMs == 0) return;
        Volatile.Write(ref _wallAheadMs, WallAheadMs);
        var aheadMs = (long)clusterMs - Deadline.NowMs;
        if (aheadMs > Volatile.Read(ref _aheadMs)) Volatile.Write(ref _aheadMs, aheadMs);
    }
}
