using KvStore.Core.Node.Replicas;

namespace KvStore.Core.Node.Leases.Replicas;

/// <summary>
/// Divides the leases of a partition among tokens. One token alone can reach the limit. Each other token then still gets a
/// tenth of it, until the partition has twice as many. Callers without a token count as one.
/// </summary>
internal sealed class LeaseQuota(int limit)
{
    /// <summary>The leases of the etcd listener have a limit of their own. They share one partition, and their names are short.</summary>
    public const int EtcdLeases = 100_000;

    private readonly Dictionary<string, int> _counts = new(StringComparer.Ordinal);
    private int _all;

    public bool IsFull => _all >= limit;

    /// <inheritdoc cref="SystemUsage.Leases"/>
    public LeaseUsage? Usage => _all >= limit * 4 / 5 && _counts.MaxBy(count => count.Value) is var most
        ? new LeaseUsage(_all, most.Key, most.Value, limit)
        : null;

    public bool Admits(string owner) => !IsFull || (_all < 2 * limit && _counts.GetValueOrDefault(owner) < limit / 10);

    public void Add(string owner, int leases)
    {
        _all += leases;
        _counts[owner] = _counts.GetValueOrDefault(owner) + leases;
        if (_counts[owner] == 0) _counts.Remove(owner);
    }
}
