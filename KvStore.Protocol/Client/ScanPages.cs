using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>Follows the cursor of a scan from page to page.</summary>
internal static class ScanPages
{
    /// <param name="prefetches">Whether the next page is fetched while the caller works on one.</param>
    /// <param name="limit">The most records of all pages together. It replaces the request's limit of records.</param>
    public static async IAsyncEnumerable<ScanPage> ReadAsync(
        ScanRequest request, Func<ScanRequest, Task<ScanPage>> fetch, bool prefetches = false, long? limit = null)
    {
        Task<ScanPage>? pending = null;
        for (var hasMore = true; hasMore;)
        {
            var page = await (pending ?? FetchAsync()).ConfigureAwait(false)
                ?? throw Require.NoResult(nameof(IKvClient.ScanPageAsync));
            request = request with { Cursor = page.Cursor };
            limit -= page.Records.Count;
            hasMore = page.More && limit is null or > 0;
            pending = hasMore && prefetches ? FetchAsync() : null;
            yield return page;
        }

        Task<ScanPage> FetchAsync() =>
            fetch(limit is { } left ? request with { LimitRecords = (uint)Math.Min(left, Limits.ScanRecords) } : request);
    }
}
