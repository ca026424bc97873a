using System.Buffers;
using System.Buffers.Text;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Renders one reading of a page, in any form. Requests that need the same body share it.</summary>
/// <param name="history">It ends with this reading. Null if there are no deltas.</param>
internal sealed class PageResponses(NodeCalls calls, KeyListing listing, string tag, PageHistory? history)
{
    /// <summary>About the size of a line without its key and value.</summary>
    private const int LineBytes = 300;

    private Dictionary<string, Task<HttpResponse>?>? _byBase;
    private Task<HttpResponse>? _lines;
    private Task<HttpResponse>? _columns;

    public TaggedRead TaggedRead => new(tag, listing.Lines.Min(line => line.ExpiresAtMs), request => new(For(request)));

    private byte[]? Cursor => listing.Next is { } next ? ListRoute.CursorOf(listing.Scan.Prefix.Span, next) : null;

    private Task<HttpResponse> For(ApiRequest request)
    {
        if (listing.Next is not null && request.Get(Parameters.SinglePage) == true) return NoLinesAsync(request);
        if (history is null || request.Get(Parameters.Delta) != true || request.KnownTags is not [var known])
            return Whole(request);
        if (!(_byBase ??= []).TryGetValue(known, out var delta))
            _byBase[known] = delta = history.Since(known) is { } changes ? RenderAsync(changes, known) : null;
        return delta ?? Whole(request);
    }

    private Task<HttpResponse> Whole(ApiRequest request) => request.WantsColumns
        ? _columns ??= RenderColumnsAsync(listing.Lines.Count, Cursor)
        : _lines ??= RenderAsync([.. listing.Lines.Select((line, at) => new PageChange(line.Key, at))], baseTag: null);

    /// <summary>Returns an empty page whose cursor leads to the same first key.</summary>
    private Task<HttpResponse> NoLinesAsync(ApiRequest request)
    {
        var first = listing.Lines.Count > 0 ? listing.Lines[0].Key.Span : listing.Next;
        var cursor = ListRoute.CursorOf(listing.Scan.Prefix.Span, first);
        return request.WantsColumns
            ? RenderColumnsAsync(count: 0, cursor)
            : Task.FromResult(new HttpResponse(200, Success.JsonLines, default) { Headers = HeadersOf(cursor) });
    }

    private async Task<HttpResponse> RenderColumnsAsync(int count, byte[]? cursor) =>
        await RecordColumns.RespondAsync(calls, count, RowAt) with { Headers = HeadersOf(cursor) };

    private async Task<HttpResponse> RenderAsync(List<PageChange> changes, string? baseTag)
    {
        var isCompact = await calls.ReserveJsonAsync(
            changes.SelectMany(FieldsOf), LineBytes * changes.Count, copies: 2, mayBeCompact: true);
        var (body, cursor) = (calls.NewBody(), Cursor);
        foreach (var change in changes)
        {
            using var document = change.Line is { } at
                ? DocumentOf(at, cursor, isCompact)
                : DeletedDocument.Json(change.Key.Span);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, baseTag is null ? Success.JsonLines : Success.DeltaLines, body.WrittenMemory)
        {
            Headers = HeadersOf(cursor, baseTag),
        };
    }

    private (string, string?)[] HeadersOf(byte[]? cursor, string? baseTag = null) =>
    [
        EntityTag.Header(tag), ("Kvd-Cursor", cursor is null ? null : Base64Url.EncodeToString(cursor)),
        ("Kvd-Achieved", listing.Page.Achieved.Name()), ("Kvd-Delta-Of", baseTag),
    ];

    private ColumnRow RowAt(int at)
    {
        var (line, flags) = (listing.Lines[at], RecordColumns.FlagsOf(listing.Page.Achieved));
        return listing.CommonPrefixOf(line).Length is > 0 and var common
            ? new(new ScanRecord { Key = line.Key[..common] }, flags | ColumnFlags.Prefix)
            : new(line, flags);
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
