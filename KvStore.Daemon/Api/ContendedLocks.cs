using KvStore.Core.Primitives;
using KvStore.Protocol.Client.Leasing;

namespace KvStore.Daemon.Api;

/// <summary>The locks for which HTTP clients of this node have had to wait lately. Any thread.</summary>
/// <remarks>
/// A connection could not remember that, because curl, pools and proxies change connections. Locks with the same slot
/// displace each other, which costs only an attempt.
/// </remarks>
internal sealed class ContendedLocks
{
    private const int Slots = 256;

    private readonly LockContention[] _slots = [.. Enumerable.Range(0, Slots).Select(_ => new LockContention())];

    public LockContention this[byte[] key] => _slots[StableHash.Of(key) % Slots];
}
