using System.Text.Json.Nodes;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Sends puts to the HTTP API, with a connection for each one that waits.</summary>
internal sealed class HttpWriter(KvdProcess node, string secret, WriteMode mode) : IHeavyWriter
{
    private readonly HttpClient _http = new() { DefaultRequestHeaders = { Authorization = new("Bearer", secret) } };

    public async Task<string> PutAsync(string key, byte[] value)
    {
        using var content = new ByteArrayContent(value);
        var query = mode == WriteMode.Fast ? "?write=fast" : "";
        using var response =
            await _http.PutAsync(new Uri($"http://127.0.0.1:{node.ApiPort}/v1/keys/{key}{query}"), content);
        if (response.IsSuccessStatusCode) return IHeavyWriter.Acknowledged;
        var error = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        var answer = $"{(int)response.StatusCode} {error["error"]}, {error["outcome"]}";
        return answer == "429 overloaded, not_applied" ? IHeavyWriter.Refused : answer;
    }

    public void Dispose() => _http.Dispose();
}
