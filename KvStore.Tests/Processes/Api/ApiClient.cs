using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace KvStore.Tests.Processes.Api;

/// <summary>Sends requests exactly as they are written, and checks each response under /v1 against the OpenAPI description.</summary>
internal sealed class ApiClient(string origin, string? secret = null, SocketsHttpHandler? handler = null) : IDisposable
{
    private static readonly UriCreationOptions s_verbatim = new() { DangerousDisablePathAndQueryCanonicalization = true };

    private readonly HttpClient _http = new(handler ?? new SocketsHttpHandler());

    /// <param name="request">"METHOD TARGET".</param>
    /// <param name="body">A string, bytes or content.</param>
    /// <param name="headers">Each "Name: value".</param>
    public async Task<ApiReply> SendAsync(string request, object? body = null, params string[] headers)
    {
        var (method, target) = (request.Split(' ')[0], request.Split(' ')[1]);
        using var message = new HttpRequestMessage(new HttpMethod(method), new Uri(origin + target, s_verbatim));
        message.Content = body as HttpContent ?? (body is null ? null : new ByteArrayContent(body as byte[] ?? Encoding.UTF8.GetBytes((string)body)));
        if (secret is not null) message.Headers.TryAddWithoutValidation("Authorization", $"Bearer {secret}");
        foreach (var field in headers.Select(header => header.Split(": ", 2)))
            if (!message.Headers.TryAddWithoutValidation(field[0], field[1])) message.Content!.Headers.TryAddWithoutValidation(field[0], field[1]);
        using var response = await _http.SendAsync(message);
        var fields = response.Headers.NonValidated.Concat(response.Content.Headers.NonValidated)
            .ToDictionary(field => field.Key, field => field.Value.ToString(), StringComparer.OrdinalIgnoreCase);
        var reply = new ApiReply((int)response.StatusCode, fields, await response.Content.ReadAsByteArrayAsync());
        if (target.StartsWith("/v1/", StringComparison.Ordinal) && method != "HEAD") OpenApiCheck.MustDescribe(method, target, reply);
        return reply;
    }

    /// <summary>Opens a connection, and sends bytes that need not be a whole request.</summary>
    public async Task<Socket> BeginAsync(string text)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync("127.0.0.1", new Uri(origin).Port);
        await socket.SendAsync(Encoding.Latin1.GetBytes(text));
        return socket;
    }

    /// <summary>Returns what the node sends until it closes the connection.</summary>
    public static async Task<string> ReadToEndAsync(Socket socket)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        var (text, buffer) = (new StringBuilder(), new byte[4096]);
        while (await socket.ReceiveAsync(buffer, deadline.Token) is > 0 and var count) text.Append(Encoding.Latin1.GetString(buffer, 0, count));
        return text.ToString();
    }

    public void Dispose() => _http.Dispose();
}

internal sealed record ApiReply(int Status, Dictionary<string, string> Headers, byte[] Body)
{
    public string Text => Encoding.UTF8.GetString(Body);

    public string ETag => Headers["ETag"];

    public JsonElement[] Lines => [.. Text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonElement.Parse(line))];

    /// <summary>The keys and common prefixes of a listing.</summary>
    public string[] Keys =>
        [.. Lines.Select(line => (line.TryGetProperty("key", out var key) ? key : line.GetProperty("prefix")).GetProperty("utf8").GetString()!)];

    /// <summary>A field of the only document, as text.</summary>
    public string this[string field] => Lines.Single().GetProperty(field).ToString();

    public ApiReply Expect(int status) =>
        Status == status ? this : throw new InvalidOperationException($"{Status} instead of {status}: {Text[..Math.Min(Text.Length, 500)]}");
}
