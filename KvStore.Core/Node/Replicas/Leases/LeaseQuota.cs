using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Leases;

/// <summary>
/// Divides the leases of a partition among tokens. One token alone can use <see cref="Limits.LeasesPerPartition"/>. Each
/// other token then still gets a share, until the partition has twice as many. Callers without a token count as one.
/// </summary>
internal sealed class LeaseQuota
{
    public const int Share = Limits.LeasesPerPartition / 10;

    private readonly Dictionary<string, int> _counts = new(StringComparer.Ordinal);
    private int _all;

    public bool IsFull => _all >= Limits.LeasesPerPartition;

    /// <inheritdoc cref="SystemUsage.Leases"/>
    public LeaseUsage? Usage => _all >= Limits.LeasesPerPartition * 4 / 5 && _counts.MaxBy(count => count.Value) is var most
        ? new LeaseUsage(_all, most.Key, most.Value)
        : null;

    public bool Admits(string owner) => !IsFull || (_all < 2 * Limits.LeasesPerPartition && _counts.GetValueOrDefault(owner) < Share);

    public void Add(string owner, int leases)
    {
        _all += leases;
        _counts[owner] = _counts.GetValueOrDefault(owner) + leases;
        if (_counts[owner] == 0) _counts.Remove(owner);
    }
}
