using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using System.Globalization;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Checksums;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Lists keys, a page at a time. A cursor is a checksum of the prefix and the next key, and then that key.</summary>
internal static class ListRoute
{
    /// <summary>About the size of a line without its key and value.</summary>
    private const int LineBytes = 300;

    private static readonly Parameter s_start = new("start", "the first key that may appear");
    private static readonly Parameter s_cursor = new("cursor", "Kvd-Cursor of the page before");
    private static readonly Parameter s_delimiter = new("delimiter", "keys that have it after the prefix appear as one line, with their common prefix");
    private static readonly Parameter s_contains = new("contains", "only keys that have this text after the prefix, in any case");
    private static readonly Parameter<bool> s_keysOnly = Parameters.Flag("keys_only", "leave the values out");

    private static readonly Parameter<uint> s_limit = new(
        "limit", "the most lines of the page, up to 10000; default 1000. A page also ends at about 4 MiB", $"a number from 1 to {Limits.ScanRecords}",
        text => uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var limit) && limit is > 0 and <= Limits.ScanRecords ? limit : null)
    {
        Type = "integer",
    };

    public static Route Route { get; } = new("GET", "/v1/keys", "list", "Lists one page of records in key order, or waits until it changes.", ServeAsync)
    {
        Parameters =
        [
            Parameters.Prefix, s_start, s_delimiter, s_contains, s_limit, s_cursor, s_keysOnly, Parameters.Read, Parameters.Wait,
            Parameters.IfNoneMatch, Parameters.IfMatch, Parameters.Timeout,
        ],
        Successes =
        [
            new(200, "a line for each record or common prefix", (Success.JsonLines, [ScanDocument.Schema, PrefixDocument.Schema]))
            {
                Headers =
                [
                    ("ETag", "a hash of the page's keys and revisions"),
                    ("Kvd-Cursor", "present if more may follow, also after a short or empty page"),
                    ("Kvd-Achieved", "the weakest consistency of the page's reads"),
                ],
            },
            new(304, "the ETag is that of If-None-Match"),
        ],
    };

    private static ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var prefix = request.Bytes(Parameters.Prefix) ?? [];
        var first = new ScanRequest
        {
            Prefix = prefix,
            Start = request.Text(s_cursor) is { Length: > 0 } cursor ? StartOf(cursor, prefix) : request.Bytes(s_start),
            KeysOnly = request.Get(s_keysOnly) ?? false,
            LimitRecords = request.Get(s_limit) ?? 1000,
        };
        if (first.Check() is { } fault) throw new KvException(fault.Code, fault.Message);
        return new ConditionalRead(request, prefix, isKey: false, consistency => ReadAsync(request, first with { Consistency = consistency })).RespondAsync();
    }

    private static async ValueTask<Reading> ReadAsync(ApiRequest request, ScanRequest first)
    {
        var listing = new KeyListing(first, request.Bytes(s_delimiter) ?? [], request.Text(s_contains));
        while (listing.NextScan is { } scan) listing.Add(scan, await request.Calls.ScanAsync(scan));
        var tag = listing.Hash();
        return new Reading(tag, listing.Lines.Min(line => line.Record.ExpiresAtMs), async () =>
        {
            var fields = listing.Lines.SelectMany(line => line.IsFolded ? [line.CommonPrefix] : new[] { line.Record.Key, line.Record.Value });
            await request.ReserveJsonAsync(fields, LineBytes * listing.Lines.Count, copies: 2);
            return Render(listing, first, tag);
        });
    }

    private static HttpResponse Render(KeyListing listing, ScanRequest first, string tag)
    {
        var body = new ArrayBufferWriter<byte>(1 + (LineBytes * listing.Lines.Count));
        var cursor = listing.Next is { } next ? CursorOf(first.Prefix.Span, next) : null;
        for (var i = 0; i < listing.Lines.Count; i++)
        {
            var (line, isLast) = (listing.Lines[i], i == listing.Lines.Count - 1);
            var page = isLast ? line.Page with { More = cursor is not null, Cursor = cursor } : line.Page;
            using var document = line.IsFolded
                ? PrefixDocument.Json(line.CommonPrefix.Span)
                : ScanDocument.Json(line.Record, page, first.Consistency, !first.KeysOnly, isLast);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, Success.JsonLines, body.WrittenMemory)
        {
            Headers =
            [
                EntityTag.Header(tag), ("Kvd-Cursor", cursor is null ? null : Base64Url.EncodeToString(cursor)),
                ("Kvd-Achieved", listing.Achieved.Name()),
            ],
        };
    }

    private static byte[] CursorOf(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> next)
    {
        byte[] cursor = [0, 0, 0, 0, .. next];
        BinaryPrimitives.WriteUInt32LittleEndian(cursor, Crc32C.Append(Crc32C.Of(prefix), next));
        return cursor;
    }

    private static ReadOnlyMemory<byte> StartOf(string text, byte[] prefix) =>
        ScanDocument.TryParseCursor(text, out var cursor) && cursor.Length > sizeof(uint)
        && cursor.Span.SequenceEqual(CursorOf(prefix, cursor.Span[sizeof(uint)..]))
            ? cursor[sizeof(uint)..]
            : throw ApiErrors.Invalid("the cursor does not belong to a listing of this prefix", "pass Kvd-Cursor unchanged, or start again without it");
}
