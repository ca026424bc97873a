using System.Buffers;
using System.Text.Json;
using KvStore.Daemon.Input;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Reads several keys. It is a POST only because they may not fit into a URL.</summary>
internal static class GetManyRoute
{
    /// <summary>The longest keys fit if they are in base64.</summary>
    private const int MaxBytes = 6 << 20;

    /// <summary>About the size of a line without its key and value.</summary>
    private const int LineBytes = 350;

    /// <summary>About the size of an error document without its key and message.</summary>
    private const int ErrorBytes = 400;

    private const string Example = """{"key":"k"}""";

    public static Route Route { get; } = new(
        "POST", "/v1/get", "getMany", "Reads up to 1,000 keys. Those with a common {hash tag} are read at one moment.", ServeAsync)
    {
        Parameters = [Parameters.Read with { Meaning = "the consistency; local and nearest may be stale, the default never is" }, Parameters.Timeout],
        Body = (Success.JsonLines, $"an object for each key, in lines or an array: {Example}"),
        MaxBodyBytes = MaxBytes,
        Successes =
        [
            new(200, "a line for each key, in order. The values may have 16 MiB together",
                (Success.JsonLines, [ReadDocument.Schema]), (RecordColumns.MediaType, [])),
        ],
    };

    private static async ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var consistency = request.Get(Parameters.Read) ?? ReadConsistency.Default;
        var keys = await KeysOfAsync(request);
        if (request.WantsColumns) return await RespondInColumnsAsync(request, keys, consistency);
        var results = await ReadAsync(request, keys, consistency);
        if (Array.FindIndex(results, result => result.Error != KvError.None) is >= 0 and var failed)
        {
            request.Subject = keys[failed];
            throw FailureOf(results[failed]);
        }

        var fields = results.Select(result => result.Value).Concat(keys.Select(key => (ReadOnlyMemory<byte>)key));
        var isCompact =
            await request.Calls.ReserveJsonAsync(fields, LineBytes * keys.Count, copies: 2, mayBeCompact: true);
        var (body, elapsedUs) = (request.Calls.NewBody(), request.ElapsedUs);
        foreach (var (key, result) in keys.Zip(results))
        {
            using var document = ReadDocument.Json(key, result, consistency, request.Node.Names, elapsedUs, isCompact);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, Success.JsonLines, body.WrittenMemory);
    }

    /// <summary>The keys may be those of different callers, so each has its own error.</summary>
    private static async ValueTask<HttpResponse> RespondInColumnsAsync(
        ApiRequest request, List<byte[]> keys, ReadConsistency consistency)
    {
        var results = await ReadApartAsync(request, keys, consistency);

        // An error document repeats its key, where an escape takes six bytes.
        await request.Calls.ReserveAsync(keys.Zip(results).Where(read => read.Second.Error != KvError.None)
            .Sum(read => ErrorBytes + read.Second.Value.Length + (6L * read.First.Length)));
        Dictionary<int, ColumnRow> failures = [];
        for (var at = 0; at < results.Length; at++)
        {
            if (results[at].Error == KvError.None) continue;
            request.Subject = keys[at];
            var error = ApiErrors.Response(FailureOf(results[at]), isWrite: false, request.Node.Names, request);
            failures[at] = new(new ScanRecord { Value = error.Body }, ColumnFlags.Failed, error.Status);
        }

        request.Subject = null;
        return await RecordColumns.RespondAsync(
            request.Calls, results.Length, at => results[at].Error == KvError.None ? RowOf(results[at]) : failures[at]);
    }

    private static ColumnRow RowOf(in ReadResult read) => read.Found
        ? new(new(default, read.Value, read.Revision, read.ExpiresAtMs) { Lease = read.Lease },
            RecordColumns.FlagsOf(read.Achieved))
        : new(default, RecordColumns.FlagsOf(read.Achieved) | ColumnFlags.Absent);

    /// <summary>
    /// The node refuses a whole request for one forbidden key. So those keys get a request of their own, which the node
    /// refuses and audits like any other.
    /// </summary>
    private static async Task<ReadResult[]> ReadApartAsync(
        ApiRequest request, List<byte[]> keys, ReadConsistency consistency)
    {
        bool IsAllowed(byte[] key) => request.Principal.Token is not { } token || Authorization.MayGet(token, key);
        if (keys.TrueForAll(IsAllowed)) return await ReadAsync(request, keys, consistency);
        var results = new ReadResult[keys.Count];
        foreach (var part in keys.Index().GroupBy(key => IsAllowed(key.Item)))
        {
            try
            {
                var answers = await ReadAsync(request, [.. part.Select(key => key.Item)], consistency);
                foreach (var (key, answer) in part.Zip(answers)) results[key.Index] = answer;
            }
            catch (KvException failure)
            {
                var failed = ReadResult.Failed(failure);
                foreach (var key in part) results[key.Index] = failed;
            }
        }

        return results;
    }

    private static async ValueTask<ReadResult[]> ReadAsync(
        ApiRequest request, List<byte[]> keys, ReadConsistency consistency) =>
        keys.Count == 0 ? [] : await request.Calls.GetManyAsync(keys, consistency);

    private static KvException FailureOf(in ReadResult result) => result.Error == KvError.TooLarge
        ? new KvException(KvError.TooLarge, "the values do not fit into one response")
        {
            Advice = "read fewer keys at a time",
        }
        : result.Failure;

    private static async ValueTask<List<byte[]>> KeysOfAsync(ApiRequest request)
    {
        // The keys are a second copy of the body.
        if (!request.Connection.Reservation.TryAdd(request.Body.Length)) throw ApiErrors.NoMemory();
        var (reader, keys) = (new JsonRecordReader(new TextWindow(request.Body), MaxBytes, Example), new List<byte[]>());
        try
        {
            while (await reader.NextAsync(default) is { } record)
            {
                if (keys.Count == Limits.GetKeys)
                    throw new KvException(KvError.TooLarge, $"a get has at most {Limits.GetKeys} keys") { Advice = "read fewer keys at a time" };
                keys.Add(record.Read(KeyOf));
            }

            return keys;
        }
        catch (Exception e) when (e is FormatException or IOException)
        {
            throw ApiErrors.Invalid(e.Message);
        }
    }

    /// <param name="record">An object whose syntax has been checked.</param>
    internal static byte[] KeyOf(ReadOnlyMemory<byte> record)
    {
        byte[]? key = null;
        var reader = new Utf8JsonReader(record.Span);
        for (reader.Read(); reader.Read() && reader.TokenType == JsonTokenType.PropertyName;)
        {
            if (!reader.ValueTextEquals("key"u8)) throw JsonFields.Unknown(reader.GetString()!, "key");
            if (key is not null) throw new FormatException(JsonRecord.RepeatedField);
            key = JsonFields.NextBytes(ref reader, record.Span, "key");
        }

        return JsonFields.RequiredKey(key);
    }
}
