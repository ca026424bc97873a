using System.Text.Json.Nodes;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Api.Routes;

/// <summary>
/// Restates the schemas of kvctl's documents in the part of JSON Schema that code generators understand: each value
/// has a type, integers have a size, and there are no alternatives but null.
/// </summary>
internal sealed class OpenApiSchemas
{
    private const string Operation = """
        {"type": "object", "required": ["op", "key"], "properties": {
          "op": {"type": "string", "enum": ["put", "delete", "add", "check", "expire", "persist"]},
          "key": {"type": "string"},
          "value": {"type": "string", "description": "the text of a put, or the amount of an add"},
          "ttl": {"type": "string"},
          "keep_ttl": {"type": "boolean", "description": "a put keeps the record's expiry and lease"},
          "lease": {"type": "string", "description": "a put attaches its key to the lease with this id"},
          "min": {"type": "string", "description": "an integer; an add fails if its sum would be below it"},
          "max": {"type": "string", "description": "an integer; an add fails if its sum would be above it"},
          "if_absent": {"type": "boolean", "enum": [true]},
          "if_present": {"type": "boolean", "enum": [true]},
          "if_version": {"type": "string"},
          "print_old": {"type": "boolean"}}}
        """;

    private const string WantedKey = """{"type": "object", "required": ["key"], "properties": {"key": {"type": "string"}}}""";

    private static readonly Dictionary<string, Func<string>> s_documents = new()
    {
        [ActivityDocument.Schema] = ActivityDocument.JsonSchema,
        [CallerDocument.Schema] = CallerDocument.JsonSchema,
        [ChangesDocument.Schema] = ChangesDocument.JsonSchema,
        [DeletedDocument.Schema] = DeletedDocument.JsonSchema,
        [ErrorDocument.Schema] = ErrorDocument.JsonSchema,
        [KeyChangeDocument.Schema] = KeyChangeDocument.JsonSchema,
        [CommandDocument.Schema] = CommandDocument.JsonSchema,
        [UndoPlanDocument.Schema] = UndoPlanDocument.JsonSchema,
        [LeaseDocument.Schema] = LeaseDocument.JsonSchema,
        [PrefixDocument.Schema] = PrefixDocument.JsonSchema,
        [ReadDocument.Schema] = ReadDocument.JsonSchema,
        [ScanDocument.Schema] = ScanDocument.JsonSchema,
        [ServicesDocument.Schema] = ServicesDocument.JsonSchema,
        [SizesDocument.Schema] = SizesDocument.JsonSchema,
        [WriteDocument.Schema] = WriteDocument.JsonSchema,
    };

    /// <summary>Only options of kvctl add these fields to a document.</summary>
    private static readonly string[] s_kvctlFields = [RecordFields.EtcdRevisionName, TraceDocument.Field.Name, "diff"];

    /// <summary>The schemas to which this has returned references.</summary>
    public JsonObject Components { get; } = [];

    public static JsonObject ArrayOf(JsonObject item) => new() { ["type"] = "array", ["items"] = item };

    /// <summary>Returns a reference to the schema of one line in the body of a request.</summary>
    public JsonObject BodyLine(Route route) => route == GetManyRoute.Route
        ? Define(nameof(WantedKey), JsonNode.Parse(WantedKey)!)
        : Define(nameof(Operation), JsonNode.Parse(Operation)!);

    /// <summary>
    /// Returns a reference to a schema that any of the documents fits. "kvd.write/1" is named "Write".
    /// </summary>
    public JsonObject Of(IEnumerable<string> documents) => Define(
        string.Join("Or", documents.Select(name => char.ToUpperInvariant(name[4]) + name[5..].Split('/')[0])),
        documents.Select(name => Restated(JsonNode.Parse(s_documents[name]())!)).Aggregate(Merged));

    /// <summary>
    /// Returns a schema that has the fields, types and values of both, and requires what both require.
    /// </summary>
    private static JsonNode Merged(JsonNode one, JsonNode other)
    {
        if (other["oneOf"] is not null) return other.DeepClone();
        var both = one.DeepClone().AsObject();
        if (!JsonNode.DeepEquals(one["const"], other["const"])) both.Remove("const");
        if (other["type"] is JsonArray nullable) both["type"] = nullable.DeepClone();
        if (one["enum"] is { } words) both["enum"] = ListOf(WordsOf(words).Union(WordsOf(other["enum"]!)));
        if (one["required"] is not { } required) return both;
        both["description"] = $"{one["description"]} Or: {other["description"]}";
        both["required"] = ListOf(WordsOf(required).Intersect(WordsOf(other["required"]!)));
        foreach (var (name, field) in other["properties"]!.AsObject())
            both["properties"]![name] = one["properties"]![name] is { } own ? Merged(own, field!) : field!.DeepClone();
        return both;
    }

    private static IEnumerable<string?> WordsOf(JsonNode list) => list.AsArray().Select(word => (string?)word);

    private static JsonArray ListOf(IEnumerable<string?> words) => new(words.Select(word => (JsonNode?)word).ToArray());

    private static JsonNode OrNull(JsonNode shape)
    {
        if (shape["type"] is not { } type)
            return new JsonObject { ["oneOf"] = new JsonArray(shape, new JsonObject { ["type"] = "null" }) };
        shape["type"] = ListOf([(string?)type, "null"]);
        if (shape["enum"] is { } words) shape["enum"] = ListOf([.. WordsOf(words), null]);
        return shape;
    }

    private JsonNode Restated(JsonNode original)
    {
        var shape = original["anyOf"] is { } choices ? OrNull(Restated(choices[0]!)) : Typed(original);
        if (original["description"] is { } meaning) shape["description"] = meaning.DeepClone();
        return shape;
    }

    private JsonObject Typed(JsonNode original)
    {
        var shape = original.DeepClone().AsObject();
        foreach (var keyword in (string[])["$schema", "$id", "description"]) shape.Remove(keyword);
        if (shape["properties"]?["base64"] is not null) return Define("Bytes", shape);
        shape["type"] ??= shape["enum"] is null ? "boolean" : "string";
        if ((string?)shape["type"] == "integer") shape["format"] = "int64";
        if (shape["items"] is { } item) shape["items"] = Restated(item);
        if (shape["properties"] is not JsonObject fields) return shape;
        foreach (var name in s_kvctlFields) fields.Remove(name);
        foreach (var (name, field) in fields.ToList()) fields[name] = Restated(field!);
        return shape;
    }

    private JsonObject Define(string name, JsonNode schema)
    {
        Components[name] = schema;
        return new JsonObject { ["$ref"] = $"#/components/schemas/{name}" };
    }
}
