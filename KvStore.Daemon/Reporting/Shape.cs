using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace KvStore.Daemon.Reporting;

/// <summary>A shape that also writes its values. Its type says whether a value may be null.</summary>
internal sealed class Shape<T>(Action<Utf8JsonWriter> describe, Action<DocumentWriter, T> write) : Shape(describe)
{
    public Action<DocumentWriter, T> Write { get; } = write;

    /// <summary>The same shape for values that must be converted first.</summary>
    public Shape<TSource> Of<TSource>(Func<TSource, T> convert) =>
        new(Describe, (document, source) => Write(document, convert(source)));

    public Shape<TSource> OrNull<TSource>(Func<TSource, T> convert) => new(DescribeOrNull, (document, source) =>
    {
        if (source is null) document.Json.WriteNullValue();
        else Write(document, convert(source));
    });
}

internal static class ValueShapes
{
    public static Shape<T?> OrNull<T>(this Shape<T> shape) where T : struct => shape.OrNull<T?>(value => value!.Value);
}

internal static class ReferenceShapes
{
    public static Shape<T?> OrNull<T>(this Shape<T> shape) where T : class => shape.OrNull<T?>(value => value!);
}

/// <summary>What a value in a document may be; writes itself as JSON Schema (draft 2020-12).</summary>
internal class Shape(Action<Utf8JsonWriter> describe)
{
    public static Shape<bool> Flag { get; } = new(Typed("boolean"), (to, value) => to.Json.WriteBooleanValue(value));

    public static Shape<long> Integer { get; } = new(Typed("integer"), (to, value) => to.Json.WriteNumberValue(value));

    public static Shape<string> Text { get; } = new(Typed("string"), (to, value) => to.Json.WriteStringValue(value));

    /// <summary>Null stands for the empty text.</summary>
    public static Shape<string> OptionalText => Text.OrNull().Of<string>(text => text == "" ? null : text);

    public static Shape<IEnumerable<string>> Texts => List(Text);

    public static Shape<IEnumerable<int>> Integers => List(Integer.Of<int>(number => number));

    /// <summary>A 64-bit number as a string.</summary>
    public static Shape<ulong> Wide => Pattern("^[0-9]+$").Of<ulong>(number => $"{number}");

    public static Shape<long> Count => Wide.Of<long>(count => (ulong)count);

    public static Shape<ulong> Hex => Pattern("^[0-9a-f]{16}$").Of<ulong>(number => $"{number:x16}");

    public static Shape<UInt128> Id => Pattern(ClusterIdText.Pattern).Of<UInt128>(ClusterIdText.Write);

    /// <summary>Milliseconds since the Unix epoch, as ISO 8601 in UTC.</summary>
    public static Shape<long> Moment =>
        Pattern("^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z$").Of<long>(DocumentWriter.MomentText);

    /// <summary>Null stands for the time 0.</summary>
    public static Shape<ulong> OptionalMoment => Moment.OrNull().Of<ulong>(ms => ms == 0 ? null : (long)ms);

    /// <summary>term.index</summary>
    public static Shape<string> Version => Pattern("^[0-9]+\\.[0-9]+$");

    /// <summary>term.index@milliseconds.counter.node</summary>
    public static Shape<string> Revision => Pattern("^[0-9]+\\.[0-9]+@[0-9]+\\.[0-9]+\\.n[0-9]+$");

    /// <summary>Bytes of a key or a value.</summary>
    public static Shape<ReadOnlyMemory<byte>> Bytes => new(DescribeBytes, (to, bytes) => to.BytesValue(bytes.Span));

    protected Action<Utf8JsonWriter> Describe { get; } = describe;

    public static Shape<double> Fraction(int digits) =>
        new(Typed("number"), (to, value) => to.Json.WriteNumberValue(Math.Round(value, digits)));

    public static Shape<string> Pattern(string regex) =>
        new(Text.Describe + (json => json.WriteString("pattern", regex)), Text.Write);

    public static Shape<string> OneOf(params string[] words) => new(json => Strings(json, "enum", words), Text.Write);

    /// <param name="wordOf">By default, the name in lower case.</param>
    public static Shape<T> Word<T>(Func<T, string>? wordOf = null, params T[] unused) where T : struct, Enum
    {
        wordOf ??= value => value.ToString().ToLowerInvariant();
        return OneOf([.. Enum.GetValues<T>().Except(unused).Select(wordOf)]).Of(wordOf);
    }

    public static Shape<IEnumerable<T>> List<T>(Shape<T> item) => new(Typed("array") + Nested("items", item), (to, all) =>
    {
        to.Json.WriteStartArray();
        foreach (var value in all) item.Write(to, value);
        to.Json.WriteEndArray();
    });

    /// <summary>An object whose names are data. They are written in order.</summary>
    public static Shape<IReadOnlyDictionary<string, T>> Map<T>(Shape<T> value) =>
        new(Typed("object") + Nested("additionalProperties", value), InBraces<IReadOnlyDictionary<string, T>>((to, all) =>
        {
            foreach (var name in all.Keys.Order(StringComparer.Ordinal))
            {
                to.Json.WritePropertyName(name);
                value.Write(to, all[name]);
            }
        }));

    public static Shape<T> Object<T>(Field[] fields, Action<DocumentWriter, T> write) =>
        new(json => WriteObject(json, fields, []), InBraces(write));

    /// <summary>The JSON Schema of a whole document, `schema` and `ok` included.</summary>
    /// <param name="optional">Fields that only some of these documents have.</param>
    public static string Document(string name, bool ok, string meaning, Field[] fields, params Field[] optional)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(
            bytes, new() { Indented = true, NewLine = "\n", Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        json.WriteStartObject();
        json.WriteString("$schema", "https://json-schema.org/draft/2020-12/schema");
        json.WriteString("$id", name);
        json.WriteString("description", meaning);
        WriteObject(json, [.. Head(name, ok), .. fields], optional);
        json.WriteEndObject();
        json.Flush();
        return Encoding.UTF8.GetString(bytes.WrittenSpan) + "\n";
    }

    public static Field[] Head(string name, bool ok) =>
    [
        new("schema", OneOf(name), "the document's type and version"),
        new("ok", new Shape(json => json.WriteBoolean("const", ok)), "whether the request succeeded"),
    ];

    protected void DescribeOrNull(Utf8JsonWriter json)
    {
        json.WriteStartArray("anyOf");
        foreach (var describe in new[] { Describe, Typed("null") })
        {
            json.WriteStartObject();
            describe(json);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void DescribeBytes(Utf8JsonWriter json)
    {
        json.WriteString("type", "object");
        json.WriteNumber("minProperties", 1);
        json.WriteNumber("maxProperties", 1);
        Nested("properties", new(Nested("utf8", Text) + Nested("base64", Text)))(json);
        json.WriteBoolean("additionalProperties", false);
    }

    private static Action<Utf8JsonWriter> Typed(string type) => json => json.WriteString("type", type);

    private static Action<DocumentWriter, T> InBraces<T>(Action<DocumentWriter, T> write) => (document, value) =>
    {
        document.Json.WriteStartObject();
        write(document, value);
        document.Json.WriteEndObject();
    };

    // Fields may be added to a document later: a reader ignores the names it does not know.
    private static void WriteObject(Utf8JsonWriter json, Field[] fields, Field[] optional)
    {
        json.WriteString("type", "object");
        json.WriteStartObject("properties");
        foreach (var field in (IEnumerable<Field>)[.. fields, .. optional])
        {
            json.WriteStartObject(field.Name);
            json.WriteString("description", field.Meaning);
            field.Shape.Describe(json);
            json.WriteEndObject();
        }

        json.WriteEndObject();
        Strings(json, "required", fields.Select(field => field.Name));
    }

    private static void Strings(Utf8JsonWriter json, string name, IEnumerable<string> values)
    {
        json.WriteStartArray(name);
        foreach (var value in values) json.WriteStringValue(value);
        json.WriteEndArray();
    }

    private static Action<Utf8JsonWriter> Nested(string name, Shape shape) => json =>
    {
        json.WriteStartObject(name);
        shape.Describe(json);
        json.WriteEndObject();
    };
}
