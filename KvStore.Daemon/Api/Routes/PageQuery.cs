using KvStore.Daemon.Api.Waits;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Reads one page of a listing. Its parameters are those of <see cref="KeyListing"/>.</summary>
internal sealed class PageQuery(ScanRequest first, byte[] delimiter, string? part) : ISharedQuery
{
    private PageHistory? _history;

    public QueryId Id => new(
        first.Prefix.ToArray(), IsKey: false,
        $"{first.LimitRecords} {first.KeysOnly} {Convert.ToBase64String(first.Start.Span)} "
            + $"{Convert.ToBase64String(delimiter)} {part is null} {part}");

    public long RetainedBytes => _history?.Bytes ?? 0;

    /// <summary>Reads for one request.</summary>
    public async ValueTask<Reading> ReadAsync(NodeCalls calls, ReadConsistency consistency)
    {
        var listing = await ListAsync(calls, consistency, onProgress: null);
        return new PageResponses(calls, listing, listing.Hash(), history: null).Reading;
    }

    public async ValueTask<Reading> ReadAsync(NodeCalls calls, Action onProgress)
    {
        var listing = await ListAsync(calls, ReadConsistency.Quorum, onProgress);
        await calls.LeaveLoopForAsync(listing.Lines.Sum(line => line.Record.Key.Length + PageHistory.KeyOverhead));
        var tag = listing.Hash();

        // A key may leave a page with a cursor without being deleted, and a common prefix is no key.
        if (listing.Next is not null || delimiter.Length > 0) Forget();
        else (_history ??= new PageHistory()).Add(tag, listing.Lines);
        return new PageResponses(calls, listing, tag, _history).Reading;
    }

    public void Forget() => _history = null;

    private async ValueTask<KeyListing> ListAsync(NodeCalls calls, ReadConsistency consistency, Action? onProgress)
    {
        var listing = new KeyListing(first with { Consistency = consistency }, delimiter, part);
        while (listing.NextScan is { } scan)
        {
            listing.Add(scan, await calls.ScanAsync(scan));
            onProgress?.Invoke();
        }

        return listing;
    }
}
