using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Collects the conflicts of all partitions, the oldest of each first.</summary>
internal static class ConflictListing
{
    /// <summary>How many partitions are asked at once.</summary>
    private const int AtOnce = 16;

    /// <param name="key">Null for all keys.</param>
    public static async Task<List<KeptConflict>> ListAsync(KvClient client, byte[]? key, CancellationToken cancellation)
    {
        var count = client.KnownTopology!.PartitionCount;
        var found = new List<KeptConflict>();
        foreach (var some in (key is null ? Enumerable.Range(0, count) : [KeyPartition.Of(key, count)]).Chunk(AtOnce))
        {
            var parts = await Task.WhenAll(some.Select(partition => ReadAsync(client, (ushort)partition, key, cancellation)));
            found.AddRange(parts.SelectMany(part => part));
        }

        return found;
    }

    /// <summary>Reads the conflicts of a partition, and drops their values, which can be large.</summary>
    private static async Task<List<KeptConflict>> ReadAsync(KvClient client, ushort partition, byte[]? key, CancellationToken cancellation)
    {
        var found = new List<KeptConflict>();
        var next = new ConflictId(partition, 0, 0);
        while (true)
        {
            var page = await client.Admin.ConflictsAsync(next, cancellation: cancellation);
            foreach (var kept in page.Conflicts)
                if (key is null || kept.Conflict.Key.Span.SequenceEqual(key)) found.Add(kept with { Conflict = kept.Conflict with { Value = default } });
            if (!page.More || page.Conflicts.Count == 0) return found;
            next = page.Conflicts[^1].Id.Next;
        }
    }
}
