using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Collects the leases of all partitions.</summary>
internal static class LeaseListing
{
    /// <summary>How many partitions are asked at once.</summary>
    private const int AtOnce = 16;

    /// <summary>Returns the leases whose name has a prefix, in the order of their names.</summary>
    /// <param name="ask">Fetches one page.</param>
    public static async Task<List<LeaseInfo>> ListAsync(int partitions, byte[] prefix, Func<LeasesRequest, Task<LeasesReply>> ask)
    {
        var found = new List<LeaseInfo>();
        foreach (var some in Enumerable.Range(0, partitions).Chunk(AtOnce))
        {
            var parts = await Task.WhenAll(some.Select(partition => ReadAsync(new LeasesRequest((ushort)partition, prefix), ask)));
            found.AddRange(parts.SelectMany(part => part));
        }

        found.Sort((a, b) => a.Name.Span.SequenceCompareTo(b.Name.Span) is not 0 and var order ? order : a.Id.CompareTo(b.Id));
        return found;
    }

    private static async Task<List<LeaseInfo>> ReadAsync(LeasesRequest request, Func<LeasesRequest, Task<LeasesReply>> ask)
    {
        var found = new List<LeaseInfo>();
        while (true)
        {
            var page = await ask(request);
            found.AddRange(page.Leases);
            if (page.Next <= request.From) return found;
            request = request with { From = page.Next };
        }
    }
}
