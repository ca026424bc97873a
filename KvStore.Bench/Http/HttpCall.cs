using System.Text;
using KvStore.Bench.Load;

namespace KvStore.Bench.Http;

/// <summary>One HTTP request of a load. Keys and values must be ASCII letters, digits and hyphens, as those of <see cref="KeySpace"/> are.</summary>
internal readonly record struct HttpCall(HttpMethod Method, string Target, string Body = "")
{
    public static HttpCall OfKvd(LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        string path = "/v1/keys/" + Encoding.ASCII.GetString(key.Span);
        return operation switch
        {
            LoadOperation.StrongPut => new(HttpMethod.Put, path, Encoding.ASCII.GetString(value.Span)),
            LoadOperation.FastPut => new(HttpMethod.Put, path + "?write=fast", Encoding.ASCII.GetString(value.Span)),
            LoadOperation.QuorumGet => new(HttpMethod.Get, path + "?read=quorum"),
            _ => new(HttpMethod.Get, path),
        };
    }

    public static HttpCall OfEtcd(LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) => operation switch
    {
        LoadOperation.StrongPut => new(HttpMethod.Post, "/v3/kv/put", $$"""{"key":"{{Base64(key)}}","value":"{{Base64(value)}}"}"""),
        LoadOperation.QuorumGet => new(HttpMethod.Post, "/v3/kv/range", $$"""{"key":"{{Base64(key)}}"}"""),
        _ => throw new ArgumentException($"{operation} is not measured on etcd's gateway"),
    };

    /// <summary>Returns the body of the response.</summary>
    /// <exception cref="LoadFailedException">There is no response, or its status is not 2xx.</exception>
    public async Task<string> SendAsync(HttpClient client, string address)
    {
        using var request = new HttpRequestMessage(Method, $"http://{address}{Target}") { Content = Body.Length == 0 ? null : new StringContent(Body) };
        try
        {
            using HttpResponseMessage response = await client.SendAsync(request);
            return response.IsSuccessStatusCode
                ? await response.Content.ReadAsStringAsync()
                : throw new LoadFailedException($"{Method}: status {(int)response.StatusCode}");
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
        {
            throw new LoadFailedException($"{Method}: {error.Message}", error);
        }
    }

    private static string Base64(ReadOnlyMemory<byte> bytes) => Convert.ToBase64String(bytes.Span);
}
