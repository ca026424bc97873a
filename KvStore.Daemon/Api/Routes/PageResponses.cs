using System.Buffers;
using System.Buffers.Text;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Renders one reading of a page, whole or as a delta. Requests that need the same body share it.</summary>
/// <param name="history">It ends with this reading. Null if there are no deltas.</param>
internal sealed class PageResponses(NodeCalls calls, KeyListing listing, string tag, PageHistory? history)
{
    /// <summary>About the size of a line without its key and value.</summary>
    private const int LineBytes = 300;

    private Dictionary<string, Task<HttpResponse>>? _byBase;
    private Task<HttpResponse>? _whole;

    public TaggedRead TaggedRead => new(tag, listing.Lines.Min(line => line.ExpiresAtMs), request => new(For(request)));

    private Task<HttpResponse> Whole =>
        _whole ??= RenderAsync([.. listing.Lines.Select((line, at) => new PageChange(line.Key, at))], baseTag: null);

    private Task<HttpResponse> For(ApiRequest request)
    {
        if (listing.Next is not null && request.Get(Parameters.SinglePage) == true) return Task.FromResult(NoLines());
        if (history is null || request.Get(Parameters.Delta) != true || request.KnownTags is not [var known]) return Whole;
        if ((_byBase ??= []).TryGetValue(known, out var response)) return response;
        return _byBase[known] = history.Since(known) is { } changes ? RenderAsync(changes, known) : Whole;
    }

    /// <summary>Returns an empty page whose cursor leads to the same first key.</summary>
    private HttpResponse NoLines()
    {
        var first = listing.Lines.Count > 0 ? listing.Lines[0].Key.Span : listing.Next;
        var cursor = Base64Url.EncodeToString(ListRoute.CursorOf(listing.Scan.Prefix.Span, first));
        return new HttpResponse(200, Success.JsonLines, default)
        {
            Headers = [EntityTag.Header(tag), ("Kvd-Cursor", cursor), ("Kvd-Achieved", listing.Page.Achieved.Name())],
        };
    }

    private async Task<HttpResponse> RenderAsync(List<PageChange> changes, string? baseTag)
    {
        var isCompact = await calls.ReserveJsonAsync(
            changes.SelectMany(FieldsOf), LineBytes * changes.Count, copies: 2, mayBeCompact: true);
        var body = new ArrayBufferWriter<byte>(1 + (LineBytes * changes.Count));
        var cursor = listing.Next is { } next ? ListRoute.CursorOf(listing.Scan.Prefix.Span, next) : null;
        foreach (var change in changes)
        {
            using var document = change.Line is { } at
                ? DocumentOf(at, cursor, isCompact)
                : DeletedDocument.Json(change.Key.Span);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, baseTag is null ? Success.JsonLines : Success.DeltaLines, body.WrittenMemory)
        {
            Headers =
            [
                EntityTag.Header(tag), ("Kvd-Cursor", cursor is null ? null : Base64Url.EncodeToString(cursor)),
                ("Kvd-Achieved", listing.Page.Achieved.Name()), ("Kvd-Delta-Of", baseTag),
            ],
        };
    }

    private ReadOnlyMemory<byte>[] FieldsOf(PageChange change) =>
        change.Line is { } at ? [change.Key, listing.Lines[at].Value] : [change.Key];

    private DocumentWriter DocumentOf(int at, byte[]? cursor, bool isCompact)
    {
        var (line, isLast) = (listing.Lines[at], at == listing.Lines.Count - 1);
        if (listing.CommonPrefixOf(line) is { IsEmpty: false } common) return PrefixDocument.Json(common);
        var page = isLast ? listing.Page with { More = cursor is not null, Cursor = cursor } : listing.Page;
        return ScanDocument.Json(line, page, listing.Scan.Consistency, !listing.Scan.KeysOnly, isLast, isCompact);
    }
}
