using KvStore.Daemon.Api.Waits;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Reads one page of a listing.</summary>
/// <param name="scan">It has a <see cref="ScanRequest.Listing"/>.</param>
internal sealed class PageQuery(ScanRequest scan) : ISharedQuery
{
    private PageHistory? _history;

    public QueryId Id => new(
        scan.Prefix.ToArray(), IsKey: false,
        $"{scan.LimitRecords} {scan.KeysOnly} {Convert.ToBase64String(scan.Start.Span)} "
            + $"{Convert.ToBase64String(scan.Listing!.Delimiter.Span)} "
            + Convert.ToBase64String(scan.Listing.Part.Span));

    public long RetainedBytes => _history?.Bytes ?? 0;

    /// <summary>Reads for one request.</summary>
    public async ValueTask<TaggedRead> ReadAsync(NodeCalls calls, ReadConsistency consistency)
    {
        var listing = await ListAsync(calls, consistency);
        return new PageResponses(calls, listing, listing.Hash(), history: null).TaggedRead;
    }

    public async ValueTask<TaggedRead> ReadAsync(NodeCalls calls)
    {
        var listing = await ListAsync(calls, ReadConsistency.Quorum);
        await calls.LeaveLoopForAsync(listing.Lines.Sum(line => line.Key.Length + PageHistory.KeyOverhead));
        var tag = listing.Hash();

        // A key may leave a page with a cursor without being deleted, and a common prefix is no key.
        if (listing.Next is not null || !scan.Listing!.Delimiter.IsEmpty) Forget();
        else (_history ??= new PageHistory()).Add(tag, listing.Lines);
        return new PageResponses(calls, listing, tag, _history).TaggedRead;
    }

    public void Forget() => _history = null;

    private async ValueTask<KeyListing> ListAsync(NodeCalls calls, ReadConsistency consistency)
    {
        var request = scan with { Consistency = consistency };
        return new KeyListing(request, await calls.ListAsync(request));
    }
}
