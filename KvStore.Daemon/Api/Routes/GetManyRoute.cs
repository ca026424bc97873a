using System.Buffers;
using System.Text.Json;
using KvStore.Daemon.Input;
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

    private const string Example = """{"key":"k"}""";

    public static Route Route { get; } = new(
        "POST", "/v1/get", "getMany", "Reads up to 1,000 keys. Those with a common {hash tag} are read at one moment.", ServeAsync)
    {
        Parameters = [Parameters.Read with { Meaning = "the consistency; local and nearest may be stale, the default never is" }, Parameters.Timeout],
        Body = (Success.JsonLines, $"an object for each key, in lines or an array: {Example}"),
        MaxBodyBytes = MaxBytes,
        Successes = [new(200, "a line for each key, in order. The values may have 16 MiB together", (Success.JsonLines, [ReadDocument.Schema]))],
    };

    private static async ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var consistency = request.Get(Parameters.Read) ?? ReadConsistency.Default;
        var keys = await KeysOfAsync(request);
        var results = keys.Count == 0 ? [] : await request.Calls.GetManyAsync(keys, consistency);
        if (Array.FindIndex(results, result => result.Error != KvError.None) is >= 0 and var failed)
        {
            request.Subject = keys[failed];
            throw results[failed].Error == KvError.TooLarge
                ? new KvException(KvError.TooLarge, "the values do not fit into one response") { Advice = "read fewer keys at a time" }
                : new KvException(results[failed].Error, results[failed].ErrorMessage) { Retryable = results[failed].Retryable };
        }

        var fields = results.Select(result => result.Value).Concat(keys.Select(key => (ReadOnlyMemory<byte>)key));
        var isCompact =
            await request.Calls.ReserveJsonAsync(fields, LineBytes * keys.Count, copies: 2, mayBeCompact: true);
        var (body, elapsedUs) = (new ArrayBufferWriter<byte>(), request.ElapsedUs);
        foreach (var (key, result) in keys.Zip(results))
        {
            using var document = ReadDocument.Json(key, result, consistency, request.Node.Names, elapsedUs, isCompact);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, Success.JsonLines, body.WrittenMemory);
    }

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
                keys.Add(record.As(KeyOf));
            }

            return keys;
        }
        catch (Exception e) when (e is FormatException or IOException)
        {
            throw ApiErrors.Invalid(e.Message);
        }
    }

    private static byte[] KeyOf(JsonElement record)
    {
        byte[]? key = null;
        foreach (var field in record.EnumerateObject()) key = field.NameEquals("key") ? JsonFields.Bytes(field) : throw JsonFields.Unknown(field, "key");
        return JsonFields.RequiredKey(key);
    }
}
