using System.Collections;

namespace KvStore.Daemon.Reporting;

/// <summary>A field of a document: present unless it is listed as optional, null where its shape says so.</summary>
internal sealed record Field(string Name, Shape Shape, string Meaning);

/// <summary>The fields of a JSON object. One declaration gives both the output and the JSON Schema.</summary>
internal sealed class Fields<T> : IEnumerable<Field>
{
    private readonly List<Field> _fields = [];
    private Action<DocumentWriter, T>? _write;

    public Shape<T> Object => Shape.Object<T>([.. _fields], Write);

    public Shape<IEnumerable<T>> List => Shape.List(Object);

    public Fields<T> Add<TValue>(string name, Shape<TValue> shape, Func<T, TValue> read, string meaning)
    {
        _fields.Add(new(name, shape, meaning));
        _write += (document, source) =>
        {
            document.Json.WritePropertyName(name);
            shape.Write(document, read(source));
        };
        return this;
    }

    /// <summary>Adds the fields of a part to this object itself.</summary>
    public Fields<T> Include<TPart>(Fields<TPart> part, Func<T, TPart> read)
    {
        _fields.AddRange(part);
        _write += (document, source) => part.Write(document, read(source));
        return this;
    }

    /// <summary>The shape of a whole document inside another one.</summary>
    public Shape<T> Embedded(string schema) => Shape.Object<T>(
        [.. Shape.Head(schema, ok: true), .. _fields],
        (document, source) => Write(document.Text("schema", schema).Flag("ok", true), source));

    public void Write(DocumentWriter document, T source) => _write?.Invoke(document, source);

    public DocumentWriter Json(string schema, T source, bool isCompact = false)
    {
        var document = new DocumentWriter(schema, ok: true) { IsCompact = isCompact };
        Write(document, source);
        return document;
    }

    /// <param name="optional">Fields that callers append to some of these documents.</param>
    public string JsonSchema(string schema, string meaning, params Field[] optional) =>
        Shape.Document(schema, ok: true, meaning, [.. _fields], optional);

    public IEnumerator<Field> GetEnumerator() => _fields.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
