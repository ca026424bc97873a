using System.Buffers.Binary;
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
    private const uint PageBytes = 5 << 20;

    private static readonly Parameter s_start = new("start", "the first key that may appear");
    private static readonly Parameter s_cursor = new("cursor", "Kvd-Cursor of the page before");
    private static readonly Parameter s_delimiter = new("delimiter",
        "keys that are equal up to the first delimiter after the prefix appear as one line");
    private static readonly Parameter s_contains = new("contains", "only keys that have this text after the prefix, in any case");
    private static readonly Parameter<bool> s_keysOnly = Parameters.Flag("keys_only", "leave the values out");

    private static readonly Parameter<uint> s_limit = new(
        "limit", "maximum lines per page, up to 10000; default 1000. A page also ends at 4 to 5 MiB",
        $"a number from 1 to {Limits.ScanRecords}",
        text => uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var limit) && limit is > 0 and <= Limits.ScanRecords ? limit : null)
    {
        Type = "integer",
    };

    public static Route Route { get; } = new("GET", "/v1/keys", "list", "Lists one page of records in key order, or waits until it changes.", ServeAsync)
    {
        Parameters =
        [
            Parameters.Prefix, s_start, s_delimiter, s_contains, s_limit, s_cursor, s_keysOnly, Parameters.Read, Parameters.Wait,
            Parameters.IfNoneMatch, Parameters.IfMatch, Parameters.Timeout, Parameters.Delta, Parameters.SinglePage,
        ],
        Successes =
        [
            new(200, "a line for each record or common prefix; in a delta, for each changed or deleted key",
                (Success.JsonLines, [ScanDocument.Schema, PrefixDocument.Schema, DeletedDocument.Schema]),
                (RecordColumns.MediaType, []))
            {
                Headers =
                [
                    ("ETag", "a hash of the page's keys and revisions"),
                    ("Kvd-Cursor", "present if more may follow, also after a short or empty page"),
                    ("Kvd-Achieved", "the weakest consistency of the page's reads"),
                    ("Kvd-Delta-Of", "present if the body is a delta: the unquoted ETag of the page that it updates"),
                ],
            },
            new(304, "the ETag is that of If-None-Match"),
        ],
    };

    private static ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var prefix = request.Bytes(Parameters.Prefix) ?? [];
        var scan = new ScanRequest
        {
            Prefix = prefix,
            Start = request.Text(s_cursor) is { Length: > 0 } cursor ? StartOf(cursor, prefix) : request.Bytes(s_start),
            KeysOnly = request.Get(s_keysOnly) ?? false,
            LimitRecords = request.Get(s_limit) ?? 1000,
            LimitBytes = PageBytes,
            Listing = new(request.Bytes(s_delimiter), request.Bytes(s_contains)),
        };
        if (scan.Check() is { } fault) throw new KvException(fault.Code, fault.Message);

        // A malformed header is refused before the wait.
        _ = (request.Get(Parameters.Delta), request.Get(Parameters.SinglePage));
        var query = new PageQuery(scan);
        return new ConditionalRead(request, consistency => query.ReadAsync(request.Calls, consistency), () => query)
            .RespondAsync();
    }

    public static byte[] CursorOf(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> next)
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
