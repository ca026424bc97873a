using System.Buffers.Binary;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// Generates the idempotency ids of a client's strong writes. With an id, the client can retry a write whose reply was lost, and gets the result of the first
/// attempt.
/// </summary>
/// <remarks>
/// The cluster has to remember an id until it expires, so an id expires soon after the request's deadline. The margin covers the error in the client's estimate
/// of the cluster time.
/// </remarks>
/// <param name="wall">The host's wall clock, right or wrong. Unlike the clock of <see cref="Deadline"/>, it advances while the host is suspended.</param>
internal sealed class WriteIds(TimeProvider wall)
{
    private const ulong SpareMs = 60_000;
    private const ulong LongestMs = IdempotencyId.LongestMs - (2 * SpareMs);
    private const long Unknown = long.MinValue;

    /// <summary>A random id of this client, then the number of the write (big-endian).</summary>
    private readonly byte[] _name = [.. BitConverter.GetBytes(RandomId.NextBits()), 0, 0, 0, 0];
    private long _aheadMs = Unknown;
    private long _wallAheadMs;
    private volatile bool _areTaken;
    private uint _count;

    /// <summary>The cluster time, in milliseconds since the Unix epoch. It is 0 until a node has reported it, and again after the host was suspended.</summary>
    public ulong NowMs =>
        Volatile.Read(ref _aheadMs) is not Unknown and var aheadMs && Math.Abs(WallAheadMs - Volatile.Read(ref _wallAheadMs)) < (long)SpareMs / 2
            ? (ulong)(Deadline.NowMs + aheadMs)
            : 0;

    private long WallAheadMs => wall.GetUtcNow().ToUnixTimeMilliseconds() - Deadline.NowMs;

    /// <summary>Returns an id for a new write, or none if the cluster does not support ids or its time is unknown.</summary>
    public IdempotencyId Next(Deadline deadline)
    {
        var nowMs = NowMs;
        if (nowMs == 0) return default;
        Span<byte> name = stackalloc byte[_name.Length];
        _name.CopyTo(name);
        BinaryPrimitives.WriteUInt32BigEndian(name[sizeof(ulong)..], Interlocked.Increment(ref _count));
        return IdempotencyId.Of(nowMs + Math.Min((ulong)deadline.RemainingMs, LongestMs) + SpareMs, name);
    }

    /// <summary>Learns from a handshake. A node that has just started may not know the cluster time yet.</summary>
    public void Observe(HelloAck handshake)
    {
        if ((handshake.Features & Features.KnowsIds) == 0) return;
        _areTaken = true;
        Observe(handshake.TimeMs);
    }

    /// <summary>Learns a time that the cluster has reached from a reply. The cluster time never goes back.</summary>
    public void Observe(WireRevision revision)
    {
        if (_areTaken) Observe((ulong)revision.WallMs);
    }

    /// <summary>An update that loses a race with another thread is repeated by the next reply.</summary>
    private void Observe(ulong clusterMs)
    {
        if (clusterMs == 0) return;
        Volatile.Write(ref _wallAheadMs, WallAheadMs);
        var aheadMs = (long)clusterMs - Deadline.NowMs;
        if (aheadMs > Volatile.Read(ref _aheadMs)) Volatile.Write(ref _aheadMs, aheadMs);
    }
}
