using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas;

/// <summary>What a partition stores on kvd's own account, as its primary has last measured it. Any thread.</summary>
internal sealed class SystemUsage
{
    public long HistoryBytes { get; set; }

    /// <summary>The limit of the history, if a lack of disk space shortens the history. Otherwise 0.</summary>
    public long ReducedHistoryBytes { get; set; }

    /// <summary>The size of the key histories without their large values.</summary>
    public long KeyHistoryBytes { get; set; }

    public long LargeValueBytes { get; set; }

    /// <summary>The bytes of the key histories that belong to the manual policy.</summary>
    public long ManualHistoryBytes { get; set; }

    public long OrdinaryHistoryBytes => KeyHistoryBytes - ManualHistoryBytes;

    /// <summary>When each large value of the key histories was replaced, and its size.</summary>
    public (long ReplacedMs, int Bytes)[] LargeValues { get; set; } = [];

    /// <summary>
    /// The large values that were replaced by this time must go. Any partition of the node may set it.
    /// </summary>
    public long LargeCutoffMs { get; set; }

    /// <summary>The last limit for the key histories of all partitions that this node leads.</summary>
    public long KeyHistoryLimit { get; set; } = long.MaxValue;

    /// <summary>The bytes of changes that repeat older values. They do not count towards the limit.</summary>
    public long ReturnedBytes { get; set; }

    /// <summary>
    /// The bytes that are known to count towards the limit. New changes are left out while they may be repeats of older
    /// values.
    /// </summary>
    public long CountedBytes { get; set; }

    public HistoryRoom KeyHistoryRoom { get; set; }

    /// <summary>Whether a lack of disk space shortens the key histories.</summary>
    public bool IsKeyHistoryReduced { get; set; }

    public long JournalBytes { get; set; }

    public long IdBytes { get; set; }

    /// <summary>Null unless the partition has nearly as many leases as it may.</summary>
    public LeaseUsage? Leases { get; set; }

    /// <summary>Returns what an operator should know, because a limit is near.</summary>
    public IEnumerable<UsageWarning> Warnings(PartitionId partition, NodeContext context)
    {
        var leads = $"leads partition {partition.Value}";
        var options = context.Options;
        if (ReducedHistoryBytes > 0)
        {
            yield return new(
                $"{leads}, whose etcd history is limited to {ReducedHistoryBytes >> 20} MiB for lack of disk space",
                "Watches that fall behind are cancelled as compacted. Give the partition's nodes more disk space.");
        }

        if (IsKeyHistoryReduced)
        {
            yield return new(
                $"{leads}, whose key histories are shortened for lack of disk space",
                "A rollback reaches less far back: see 'sudo kvctl history list'. Give the partition's nodes more disk space.");
        }

        if (JournalBytes > options.JournalBytes / 2)
        {
            yield return new(
                $"{leads}, whose conflict journal takes {JournalBytes >> 20} of {options.JournalBytes >> 20} MiB",
                "At the limit, the oldest conflicts are dropped. See 'sudo kvctl conflicts list' and 'conflicts delete'.");
        }

        if (IdBytes > options.IdBytes / 2)
        {
            yield return new(
                $"{leads}, whose idempotency ids take {IdBytes >> 20} of {options.IdBytes >> 20} MiB",
                "At the limit, writes whose id lives longer than two minutes are refused. Let the ids expire sooner.");
        }

        if (Leases is not { } leases) yield break;
        var owner = leases.Token.Length > 0 ? $", {leases.OfToken} of them of the token {leases.Token}" : "";
        yield return new(
            $"{leads}, which has {leases.All} leases{owner}",
            $"From {leases.Limit} on, grants are refused. 'sudo kvctl leases' lists them, and with --revoke it ends them.");
    }
}

/// <param name="Token">The token with the most leases. Empty for callers without one.</param>
internal sealed record LeaseUsage(int All, string Token, int OfToken, int Limit);
