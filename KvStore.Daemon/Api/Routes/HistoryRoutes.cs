using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Reads key histories. A cursor is a partition, and the cursor within it.</summary>
internal static class HistoryRoutes
{
    /// <summary>About the size of a line without its key and value.</summary>
    private const int LineBytes = 450;
    private const int PageBytes = 512 << 10;
    private const string LargestHeader = "Kvd-Largest-Value";

    private static readonly Parameter s_cursor = new("cursor", "Kvd-Cursor of the page before");
    private static readonly Parameter<bool> s_keysOnly = Parameters.Flag("keys_only", "leave the values out");
    private static readonly Parameter<bool> s_deleted = Parameters.Flag("deleted", "only keys that are deleted now, each with its deletion");

    /// <summary>An age is a negative number.</summary>
    public static readonly Parameter<long> Since = new(
        "since", "only changes after this time in ISO 8601, or within an age such as 1h", "a time in ISO 8601, or an age such as 1h",
        text => DurationText.TryParse(text, out var ms) && ms > 0 ? -ms : MomentText.TryParse(text, out ms) ? Math.Max(0, ms) : null);

    public static Route Get { get; } = new("GET", "/v1/history/{key}", "getHistory", "Lists the changes of a key, newest first.", GetAsync)
    {
        Parameters = [Since, s_keysOnly, Parameters.Key, Parameters.Timeout],
        Successes =
        [
            new(200, "a line for each change; 404 if no history is kept for the key",
                (Success.JsonLines, [KeyChangeDocument.Schema]))
            {
                Headers = [(LargestHeader, "the size up to which the history keeps a value that is replaced now")],
            },
        ],
    };

    public static Route List { get; } = new("GET", "/v1/history", "listHistory", "Lists one page of the changes under a prefix, key by key.", ListAsync)
    {
        Parameters = [Parameters.Prefix, Since, s_deleted, s_keysOnly, s_cursor, Parameters.Timeout],
        Successes =
        [
            new(200, "a line for each change; 404 if no history is kept under the prefix", (Success.JsonLines, [KeyChangeDocument.Schema]))
            {
                Headers = [("Kvd-Cursor", "present if more may follow")],
            },
        ],
    };

    public static byte[] PrefixOf(ApiRequest request) =>
        (request.Bytes(Parameters.Prefix) ?? []) is { Length: <= Limits.KeyBytes } prefix ? prefix
        : throw ApiErrors.Invalid($"a prefix has at most {Limits.KeyBytes} bytes");

    /// <summary>An age counts from the cluster's clock, which may be behind the log time.</summary>
    public static async Task<long> ClockOfAsync(ApiRequest request, ReadOnlyMemory<byte> prefix)
    {
        var clockMs = (await request.Calls.Histories.PoliciesAsync(prefix)).ClockMs;
        return clockMs > 0 ? clockMs : (long)request.Node.Host.TimeMs;
    }

    private static async ValueTask<HttpResponse> GetAsync(ApiRequest request)
    {
        var sinceMs = await SinceOfAsync(request, request.Key);
        var history = await request.Calls.Histories.ReadAsync(request.Key, sinceMs, request.Get(s_keysOnly) ?? false);
        var largest = (await request.Calls.Histories.PoliciesAsync(request.Key)).LargestValue;
        return await RenderAsync(request, [history], sinceMs) with { Headers = [(LargestHeader, $"{largest}")] };
    }

    private static async ValueTask<HttpResponse> ListAsync(ApiRequest request)
    {
        var scope = request.Get(s_deleted) == true ? HistoryScope.Deleted : HistoryScope.Prefix;
        var prefix = PrefixOf(request);
        var first = new KeyHistoryRequest(scope, prefix)
        {
            SinceMs = await SinceOfAsync(request, prefix),
            OmitsValues = request.Get(s_keysOnly) ?? false,
        };
        if (request.Text(s_cursor) is { Length: > 0 } text)
        {
            first = ScanDocument.TryParseCursor(text, out var cursor) && cursor.Length >= sizeof(ushort)
                ? first with { Partition = BinaryPrimitives.ReadUInt16BigEndian(cursor.Span), Cursor = cursor[sizeof(ushort)..] }
                : throw ApiErrors.Invalid("the cursor is malformed", "pass Kvd-Cursor unchanged, or start again without it");
        }

        var (histories, bytes) = (new List<KeyHistory>(), 0L);
        string? more = null;
        await foreach (var (next, page) in request.Calls.Histories.PagesAsync(first))
        {
            histories.AddRange(page.Keys);
            bytes += page.Keys.Sum(history => history.Changes.Sum(change => (long)LineBytes + history.Key.Length + (change.Value?.Length ?? 0)));
            if (next is null || bytes < PageBytes) continue;
            more = Base64Url.EncodeToString([(byte)(next.Partition >> 8), (byte)next.Partition, .. next.Cursor.Span]);
            break;
        }

        return await RenderAsync(request, histories, first.SinceMs) with { Headers = [("Kvd-Cursor", more)] };
    }

    private static async Task<long> SinceOfAsync(ApiRequest request, ReadOnlyMemory<byte> prefix)
    {
        var since = request.Get(Since) ?? 0;
        return since >= 0 ? since : Math.Max(0, await ClockOfAsync(request, prefix) + since);
    }

    private static async ValueTask<HttpResponse> RenderAsync(ApiRequest request, List<KeyHistory> histories, long sinceMs)
    {
        var lines = histories.SelectMany(history => KeyChangeDocument.NewestFirst(history, sinceMs), (history, pair) => (history, pair.Change)).ToList();
        var fields = lines.SelectMany(line => new[] { line.history.Key, line.Change.Value.GetValueOrDefault() });
        await request.Calls.ReserveJsonAsync(fields, (long)LineBytes * lines.Count, copies: 2);
        var body = new ArrayBufferWriter<byte>();
        foreach (var (history, change) in lines)
        {
            using var document = KeyChangeDocument.Json(history, change);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, Success.JsonLines, body.WrittenMemory);
    }
}
