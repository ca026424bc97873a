using System.Text;

namespace KvStore.Bench.Hostile;

/// <summary>The ways to misbehave in HTTP.</summary>
internal static class HttpScripts
{
    private const int PartBytes = 1 << 20;

    /// <summary>How many requests a pipelining client sends at once.</summary>
    private const int Pipelined = 100;

    /// <summary>A body that announces a terabyte, one that is chunked and never ends, and batches of the largest size that are one unfinished string.</summary>
    public static Script[] HugeBodies() =>
    [
        new(Head("PUT /v1/keys/huge", $"Content-Length: {1L << 40}"), Letters(PartBytes)),
        new(Head("PUT /v1/keys/huge", "Transfer-Encoding: chunked"), [.. Ascii($"{PartBytes:x}\r\n"), .. Letters(PartBytes), .. "\r\n"u8]),
        new([], [.. Head("POST /v1/batch", $"Content-Length: {24 << 20}"), .. "{\"key\":\""u8, .. Letters((24 << 20) - 8)]),
    ];

    /// <summary>Most of the largest head, and then a byte at a time.</summary>
    public static Script SlowHeaders() => new([.. "GET /v1/keys/slow HTTP/1.1\r\nHost: localhost\r\nSlow: "u8, .. Letters(15 << 10)], Letters(1));

    /// <summary>On 1,000 connections of a <see cref="SlowSender"/>, these bodies are just fast enough to keep their connections.</summary>
    public static Script[] SlowBodies() =>
        [.. ((int[])[16 << 20, 1 << 20]).Select(static bytes => new Script(Head("PUT /v1/keys/slow", $"Content-Length: {bytes}"), Letters(5 << 10)))];

    /// <summary>Gets of each of the <see cref="LargeValues"/>, so some are local and some are forwarded.</summary>
    public static Script[] LargeGets() => [.. Enumerable.Range(0, LargeValues.Values).Select(static i => Flood(Head($"GET /v1/keys/large/{i}?read=quorum")))];

    /// <summary>An unknown route, an unknown parameter, a foreign origin, and a malformed value.</summary>
    public static Script[] Refused() =>
    [
        Flood(Head("GET /v1/nothing")),
        Flood(Head("GET /v1/keys/key?unknown=1")),
        Flood(Head("GET /v1/keys/key", "Origin: https://example.org")),
        Flood(Head("DELETE /v1/keys/key?write=never")),
    ];

    /// <summary>Waits for keys that never appear.</summary>
    public static Script[] Waiting(int keys) =>
        [.. Enumerable.Range(0, keys).Select(static i => new Script(Head($"GET /v1/keys/never/{i}?wait=5m", "If-None-Match: \"absent\""), []))];

    private static Script Flood(byte[] request) => new([], [.. Enumerable.Repeat(request, Pipelined).SelectMany(static bytes => bytes)]);

    private static byte[] Head(string request, string? field = null) =>
        Ascii($"{request} HTTP/1.1\r\nHost: localhost\r\n{(field is null ? "" : field + "\r\n")}\r\n");

    private static byte[] Letters(int count) => [.. Enumerable.Repeat((byte)'x', count)];

    private static byte[] Ascii(string text) => Encoding.ASCII.GetBytes(text);
}
