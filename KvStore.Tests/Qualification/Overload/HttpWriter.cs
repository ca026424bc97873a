using System.Text.Json.Nodes;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Sends puts to the HTTP API, with a connection for each one that waits, up to a limit.</summary>
internal sealed class HttpWriter : IHeavyWriter
{
    private readonly HttpClient _http;
    private readonly string _query;

    public HttpWriter(Target target)
    {
        _http = target.NewHttpClient(target.Node.ApiPort!.Value);
        if (target.Secret is { } secret) _http.DefaultRequestHeaders.Authorization = new("Bearer", secret);
        _query = target.Mode == WriteMode.Fast ? "?write=fast" : "";
    }

    public async Task<string> PutAsync(string key, byte[] value)
    {
        using var content = new ByteArrayContent(value);
        using var response = await _http.PutAsync(new Uri($"/v1/keys/{key}{_query}", UriKind.Relative), content);
        if (response.IsSuccessStatusCode) return IHeavyWriter.Acknowledged;
        var error = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        var answer = $"{(int)response.StatusCode} {error["error"]}, {error["outcome"]}";
        return answer == "429 overloaded, not_applied" ? IHeavyWriter.Refused : answer;
    }

    public void Dispose() => _http.Dispose();
}
