using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>
/// The number by which a position names its feed: the index at which the watcher's listing began, encrypted with a key
/// of the log. So a watcher cannot move its position back to changes from before it came, which its token may never
/// have had the right to read. The node keeps nothing for a watcher. The cipher is a Feistel network over XXH3,
/// because each poll opens a ticket for each partition, and a cryptographic hash would cost more than the poll.
/// </summary>
internal static class FeedTicket
{
    private const int Rounds = 6;

    public static ulong Seal(ulong key, ulong index)
    {
        var (left, right) = ((uint)(index >> 32), (uint)index);
        for (var round = 0; round < Rounds; round++) (left, right) = (right, left ^ Mix(key, round, right));
        return ((ulong)left << 32) | right;
    }

    /// <summary>Returns the index. A ticket of another log, or an invented one, gives a random number.</summary>
    public static ulong Open(ulong key, ulong ticket)
    {
        var (left, right) = ((uint)(ticket >> 32), (uint)ticket);
        for (var round = Rounds - 1; round >= 0; round--) (left, right) = (right ^ Mix(key, round, left), left);
        return ((ulong)left << 32) | right;
    }

    private static uint Mix(ulong key, int round, uint half) =>
        (uint)XxHash3.HashToUInt64(MemoryMarshal.AsBytes([half, (uint)round]), (long)key);
}
