using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Google.Protobuf;

namespace KvStore.Tests.Processes;

/// <summary>Takes OTLP over HTTP on loopback. The field numbers are those of opentelemetry/proto/trace/v1/trace.proto.</summary>
internal sealed class OtlpReceiver : IDisposable
{
    private readonly HttpListener _listener = new();

    public OtlpReceiver()
    {
        _listener.Prefixes.Add($"{Url}/");
        _listener.Start();
        _ = ReceiveAsync();
    }

    public string Url { get; } = $"http://127.0.0.1:{KvdBinary.FreePort()}";

    public ConcurrentQueue<Span> Spans { get; } = new();

    /// <summary>All bodies, as Latin-1.</summary>
    public ConcurrentQueue<string> Bodies { get; } = new();

    /// <summary>The values of the header Api-Key.</summary>
    public ConcurrentQueue<string?> Keys { get; } = new();

    /// <summary>The statuses with which it refuses the next exports.</summary>
    public ConcurrentQueue<int> Refusals { get; } = new();

    public void Dispose() => _listener.Close();

    /// <summary>Returns the fields of a message that have a length.</summary>
    private static ILookup<int, ByteString> FieldsOf(ByteString message)
    {
        var fields = new List<(int Number, ByteString Value)>();
        using var input = message.CreateCodedInput();
        while (input.ReadTag() is not 0 and var tag)
        {
            if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.LengthDelimited) fields.Add((WireFormat.GetTagFieldNumber(tag), input.ReadBytes()));
            else input.SkipLastField();
        }

        return fields.ToLookup(field => field.Number, field => field.Value);
    }

    private static Span SpanOf(ILookup<int, ByteString> span) => new(
        Hex(span[1]), Hex(span[2]), Hex(span[4]), span[5].Single().ToStringUtf8(), IsError: span[15].Any(status => status.Span.EndsWith([(byte)0x18, (byte)2])),
        span[9].Select(FieldsOf).ToDictionary(pair => pair[1].Single().ToStringUtf8(), pair => FieldsOf(pair[2].Single())[1].FirstOrDefault()?.ToStringUtf8()));

    private static string Hex(IEnumerable<ByteString> id) => Convert.ToHexStringLower((id.FirstOrDefault() ?? ByteString.Empty).Span);

    private async Task ReceiveAsync()
    {
        while (true)
        {
            var exchange = await _listener.GetContextAsync();
            var body = await ByteString.FromStreamAsync(exchange.Request.InputStream);
            if (exchange.Request.RawUrl != "/v1/traces") continue;
            if (Refusals.TryDequeue(out var status))
            {
                exchange.Response.StatusCode = status;
                exchange.Response.Close();
                continue;
            }

            Keys.Enqueue(exchange.Request.Headers["Api-Key"]);
            Bodies.Enqueue(body.ToString(Encoding.Latin1));
            var spans = FieldsOf(body)[1].SelectMany(resource => FieldsOf(resource)[2]).SelectMany(scope => FieldsOf(scope)[2]);
            foreach (var span in spans) Spans.Enqueue(SpanOf(FieldsOf(span)));
            exchange.Response.Close();
        }
    }

    /// <param name="Tags">Only those that are text have a value.</param>
    internal sealed record Span(string Trace, string Id, string Parent, string Name, bool IsError, Dictionary<string, string?> Tags);
}
