using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;

namespace KvStore.Daemon.Reporting;

/// <summary>
/// Builds one JSON document: one line, `schema` and `ok` first, snake_case names, 64-bit numbers as strings (a double cannot
/// hold them), keys and values as <c>{"utf8": ...}</c> or <c>{"base64": ...}</c>.
/// </summary>
internal sealed class DocumentWriter : IDisposable
{
    /// <summary>The last millisecond of the year 9999, the end of what the calendar type holds.</summary>
    public const long MaxUnixMs = 253_402_300_799_999;

    /// <summary>A long value is written in segments. Otherwise the writer would take twelve times its size, in case every byte needs an escape.</summary>
    private const int SegmentBytes = 16 << 10;

    // Everything JSON itself allows stays as it is: the output is for files and pipes, not for HTML pages.
    private static readonly JsonWriterOptions s_options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>The bytes that add to the size of a text in JSON.</summary>
    private static readonly SearchValues<byte> s_escaped =
        SearchValues.Create([.. Enumerable.Range(0, 256).Select(next => (byte)next).Where(next => GrowthOf(next) > 0)]);

    /// <summary>The writer of this thread's last document. A new one costs more than a small document does.</summary>
    [ThreadStatic]
    private static (ArrayBufferWriter<byte> Bytes, Utf8JsonWriter Json)? t_spare;

    private readonly ArrayBufferWriter<byte> _bytes;
    private bool _isDisposed;

    public DocumentWriter(string schema, bool ok)
    {
        _bytes = t_spare?.Bytes ?? new(512);
        Json = t_spare?.Json ?? new(_bytes, s_options);
        t_spare = null;
        Json.WriteStartObject();
        Json.WriteString("schema", schema);
        Json.WriteBoolean("ok", ok);
    }

    public Utf8JsonWriter Json { get; }

    /// <summary>Whether long values are in base64 even if they are text, whose escapes may take more room.</summary>
    public bool IsCompact { get; init; }

    /// <summary>A large document keeps its buffer, so that it is not copied.</summary>
    private bool IsReusable => _bytes.Capacity <= SegmentBytes;

    /// <summary>Ends the document and gives its bytes, a line feed last. They outlive the writer.</summary>
    public ReadOnlyMemory<byte> Finish()
    {
        Json.WriteEndObject();
        Json.Flush();
        _bytes.Write("\n"u8);
        return IsReusable ? _bytes.WrittenSpan.ToArray() : _bytes.WrittenMemory;
    }

    public DocumentWriter Text(string name, string? value)
    {
        if (value is null) Json.WriteNull(name);
        else Json.WriteString(name, value);
        return this;
    }

    /// <param name="value">Null = not known.</param>
    public DocumentWriter Flag(string name, bool? value)
    {
        if (value is { } known) Json.WriteBoolean(name, known);
        else Json.WriteNull(name);
        return this;
    }

    /// <summary>A number that stays below 2^53; null if there is none.</summary>
    public DocumentWriter Number(string name, long? value)
    {
        if (value is { } known) Json.WriteNumber(name, known);
        else Json.WriteNull(name);
        return this;
    }

    /// <summary>A 64-bit number, as a string; null if there is none.</summary>
    public DocumentWriter Wide(string name, ulong? value) => Text(name, value?.ToString(CultureInfo.InvariantCulture));

    /// <summary>Bytes of the user: a key or a value.</summary>
    public DocumentWriter Bytes(string name, ReadOnlySpan<byte> bytes)
    {
        Json.WritePropertyName(name);
        return BytesValue(bytes);
    }

    public DocumentWriter BytesValue(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > SegmentBytes)
        {
            Json.Flush();
            _ = _bytes.GetSpan((int)EstimateSize(bytes, IsCompact) + (8 * SegmentBytes));
        }

        var isText = IsText(bytes, IsCompact);
        Json.WriteStartObject();
        Json.WritePropertyName(isText ? "utf8"u8 : "base64"u8);
        do
        {
            var segment = bytes[..Math.Min(bytes.Length, SegmentBytes)];
            bytes = bytes[segment.Length..];
            if (isText) Json.WriteStringValueSegment(segment, isFinalSegment: bytes.IsEmpty);
            else Json.WriteBase64StringSegment(segment, isFinalSegment: bytes.IsEmpty);
        }
        while (!bytes.IsEmpty);
        Json.WriteEndObject();
        return this;
    }

    /// <summary>About how many bytes a key or a value takes in a document.</summary>
    public static long EstimateSize(ReadOnlySpan<byte> bytes, bool isCompact = false)
    {
        if (!IsText(bytes, isCompact)) return (bytes.Length + 2L) / 3 * 4;
        long size = bytes.Length;
        foreach (var next in bytes.IndexOfAny(s_escaped) is >= 0 and var first ? bytes[first..] : [])
            size += GrowthOf(next);
        return size;
    }

    /// <summary>A moment in milliseconds since the Unix epoch, as ISO 8601 in UTC; null if there is none.</summary>
    public DocumentWriter Moment(string name, long? unixMs) => Text(name, unixMs is { } ms ? MomentText(ms) : null);

    /// <summary>A list of objects.</summary>
    /// <param name="write">Writes the fields of one.</param>
    public DocumentWriter List<T>(string name, IEnumerable<T> items, Action<DocumentWriter, T> write)
    {
        Json.WriteStartArray(name);
        foreach (var item in items)
        {
            Json.WriteStartObject();
            write(this, item);
            Json.WriteEndObject();
        }

        Json.WriteEndArray();
        return this;
    }

    public DocumentWriter Texts(string name, IEnumerable<string> values)
    {
        Json.WriteStartArray(name);
        foreach (var value in values) Json.WriteStringValue(value);
        Json.WriteEndArray();
        return this;
    }

    /// <summary>It cuts the round-trip format after the milliseconds, because a custom format is much slower.</summary>
    public static string MomentText(long unixMs)
    {
        var moment = DateTimeOffset.FromUnixTimeMilliseconds(Math.Clamp(unixMs, 0, MaxUnixMs)).UtcDateTime;
        return string.Concat(moment.ToString("O", CultureInfo.InvariantCulture).AsSpan(..^"0000Z".Length), "Z");
    }

    public void Dispose()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        Json.Reset();
        if (!IsReusable) return;
        _bytes.ResetWrittenCount();
        t_spare = (_bytes, Json);
    }

    /// <summary>How many bytes an escape adds. A character of four bytes becomes two escapes.</summary>
    private static int GrowthOf(byte next) => (char)next switch
    {
        '"' or '\\' or '\n' or '\r' or '\t' => 1,
        < ' ' or '\x7f' => 5,
        >= '\xf0' => 8,
        _ => 0,
    };

    private static bool IsText(ReadOnlySpan<byte> bytes, bool isCompact) =>
        !(isCompact && bytes.Length > SegmentBytes) && Utf8.IsValid(bytes);
}
