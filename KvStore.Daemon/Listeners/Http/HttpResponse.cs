using System.Text;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>A whole response.</summary>
internal sealed record HttpResponse(int Status, string ContentType, ReadOnlyMemory<byte> Body)
{
    public const string PlainText = "text/plain; charset=utf-8";

    /// <summary>The text exposition format of Prometheus.</summary>
    public const string PrometheusText = "text/plain; version=0.0.4; charset=utf-8";

    /// <summary>Further header fields. One without a value is left out.</summary>
    internal (string Name, string? Value)[] Headers { get; init; } = [];

    /// <summary>It answers HEAD without having the body. Its Content-Length is among the <see cref="Headers"/>, if it is known.</summary>
    internal bool IsBodyOmitted { get; init; }

    public static HttpResponse Json(ReadOnlyMemory<byte> json) => new(200, "application/json", json);

    public static HttpResponse Text(int status, string text) => new(status, PlainText, Encoding.UTF8.GetBytes(text));
}
