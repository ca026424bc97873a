using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Leases.StateMachine;

/// <summary>Describes the leases of a partition for operators.</summary>
internal static class LeasePage
{
    /// <summary>A page ends after it has this size.</summary>
    private const int PageBytes = 1 << 20;

    /// <summary>A page also ends after this many records were looked up, because a full partition has ten million attached keys.</summary>
    private const int PageLookups = 5_000;

    /// <summary>Lists as many leases as fit into one reply. Blocks on the disk.</summary>
    /// <param name="system">A view of the partition's system records.</param>
    /// <param name="records">A view of its user records.</param>
    /// <param name="remainingMs">By id. A lease that the primary does not time yet has its whole time to live.</param>
    /// <exception cref="Io.CorruptionException">A table is corrupt.</exception>
    public static LeasesReply Of(in ReadView system, in ReadView records, LeasesRequest request, Dictionary<ulong, long> remainingMs)
    {
        var found = new List<LeaseInfo>();
        var (bytes, lookups) = (0, 0);
        for (var leases = new LeaseScan(system, request.From); leases.MoveNext();)
        {
            var lease = leases.Current;
            if (!lease.Name.AsSpan().StartsWith(request.Prefix.Span)) continue;
            if (found.Count == LeasesReply.MostLeases || bytes >= PageBytes || lookups >= PageLookups) return new LeasesReply(lease.Id, found);
            var keys = LeaseRecords.ListedKeys(system, lease.Id);
            var info = Describe(lease, keys, records) with { RemainingMs = (ulong)remainingMs.GetValueOrDefault(lease.Id, lease.TtlMs) };
            found.Add(info);
            bytes += info.Name.Length + info.Value.Length;
            lookups += keys.Count;
        }

        return new LeasesReply(0, found);
    }

    /// <param name="keys">The lease's list, which may name keys that have left it.</param>
    private static LeaseInfo Describe(Lease lease, List<ListedKey> keys, in ReadView records)
    {
        ushort attached = 0;
        foreach (var (key, _) in keys)
            if (records.TryGet(key, includeOverlay: false, out var header) && header.Lease == lease.Id) attached++;
        var info = new LeaseInfo { Id = lease.Id, Name = lease.Name, TtlMs = (ulong)lease.TtlMs, Keys = attached, Owner = lease.Owner };
        return records.TryGet(lease.Name, includeOverlay: false, out var named, out var value) && named.Lease == lease.Id
            ? info with
            {
                Fence = named.Revision.Timestamp.Ticks,
                Value = value[..Math.Min(value.Length, LeaseInfo.ValueBytes)].ToArray(),
                IsLock = lease.IsLock,
            }
            : info;
    }
}
