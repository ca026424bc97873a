using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Describes routes in OpenAPI 3.1. The schema of a body of JSON lines is that of one line.</summary>
internal sealed class OpenApiDocument(Utf8JsonWriter json)
{
    private const string Introduction = "Keys are percent-encoded bytes; a slash may be written as / or %2F. "
        + "An empty {key} takes the key from the query parameter key. Every GET also works as HEAD. "
        + "In application/x-ndjson, the schema is that of each line. Documents may gain fields.";

    /// <summary>Only options of kvctl add these fields to a document.</summary>
    private static readonly string[] s_kvctlFields = [RecordFields.EtcdRevisionName, TraceDocument.Field.Name];

    private static readonly JsonWriterOptions s_options = new() { Indented = true, NewLine = "\n", Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static byte[] Of(IReadOnlyList<Route> routes)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, s_options)) new OpenApiDocument(json).Write(routes);
        return [.. bytes.WrittenSpan, (byte)'\n'];
    }

    /// <summary>"kvd.write/1" becomes "Write".</summary>
    public static string ComponentOf(string schema) => $"{char.ToUpperInvariant(schema[4])}{schema[5..schema.IndexOf('/', StringComparison.Ordinal)]}";

    private void Write(IReadOnlyList<Route> routes) => Object(null, () =>
    {
        json.WriteString("openapi", "3.1.0");
        Texts("info", ("title", "kvd HTTP API"), ("version", "1"), ("description", Introduction));
        json.WritePropertyName("security");
        json.WriteRawValue("""[{"bearer": []}, {"basic": []}, {}]""");
        Object("paths", () =>
        {
            foreach (var path in routes.GroupBy(route => route.Path)) Object(path.Key, () => path.ToList().ForEach(WriteOperation));
        });
        Object("components", () => WriteComponents(routes));
    });

    private void WriteOperation(Route route) => Object(route.Method.ToLowerInvariant(), () =>
    {
        json.WriteString("operationId", route.Id);
        json.WriteString("summary", route.Summary);
        json.WriteStartArray("parameters");
        if (route.HasKey) WriteParameter(new Parameter("key", "the key, 1 to 4,096 bytes") { IsRequired = true }, "path");

        // Generated clients could not tell the query's key from the path's.
        foreach (var parameter in route.Parameters.Where(parameter => parameter != Parameters.Key))
            WriteParameter(parameter, parameter.IsHeader ? "header" : "query");
        json.WriteEndArray();
        if (route.Body is var (type, meaning)) Object("requestBody", () => WriteContent(meaning, [(type, [])]));
        Object("responses", () =>
        {
            foreach (var success in route.Successes) WriteSuccess(success);
            Texts("default", ("$ref", "#/components/responses/Failure"));
        });
    });

    private void WriteParameter(Parameter parameter, string place) => Object(null, () =>
    {
        json.WriteString("name", parameter.Name);
        json.WriteString("in", place);
        json.WriteString("description", parameter.Meaning);
        if (parameter.IsRequired) json.WriteBoolean("required", true);
        Object("schema", () =>
        {
            json.WriteString("type", parameter.Type);
            if (parameter.Words.Length == 0) return;
            json.WriteStartArray("enum");
            foreach (var word in parameter.Words) json.WriteStringValue(word);
            json.WriteEndArray();
        });
    });

    private void WriteSuccess(Success success) => Object(success.Status.ToString(CultureInfo.InvariantCulture), () =>
    {
        WriteContent(success.Meaning, success.Contents);
        if (success.Headers.Length == 0) return;
        Object("headers", () => Array.ForEach(success.Headers, header => Object(header.Name, () =>
        {
            json.WriteString("description", header.Meaning);
            Texts("schema", ("type", "string"));
        })));
    });

    private void WriteContent(string meaning, (string Type, string[] Schemas)[] contents)
    {
        json.WriteString("description", meaning);
        if (contents.Length > 0) Object("content", () => Array.ForEach(contents, content => Object(content.Type, () => WriteSchema(content.Schemas))));
    }

    private void WriteSchema(string[] schemas)
    {
        if (schemas is [var only]) Texts("schema", Reference(only));
        if (schemas.Length < 2) return;
        Object("schema", () =>
        {
            json.WriteStartArray("anyOf");
            foreach (var schema in schemas) Texts(null, Reference(schema));
            json.WriteEndArray();
        });

        static (string, string) Reference(string schema) => ("$ref", $"#/components/schemas/{ComponentOf(schema)}");
    }

    private void WriteComponents(IReadOnlyList<Route> routes)
    {
        Object("securitySchemes", () =>
        {
            Texts("bearer", ("type", "http"), ("scheme", "bearer"), ("description", "the SECRET of kvd://NAME:SECRET@..."));
            Texts("basic", ("type", "http"), ("scheme", "basic"), ("description", "NAME and SECRET"));
        });
        var statuses = string.Join("\n", ApiErrors.Statuses.Select(status => $"- {status.Status}: {status.Meaning}"));
        Object("responses", () => Object("Failure", () => WriteContent(statuses, [(Success.Json, [ErrorDocument.Schema])])));
        var used = routes.SelectMany(route => route.Successes).SelectMany(success => success.Contents).SelectMany(content => content.Schemas);
        Object("schemas", () =>
        {
            foreach (var name in used.Append(ErrorDocument.Schema).Distinct()) Object(ComponentOf(name), () => CopySchema(name));
        });
    }

    private void CopySchema(string name)
    {
        using var schema = JsonDocument.Parse(Schemas.Find(name)!);
        foreach (var keyword in schema.RootElement.EnumerateObject())
        {
            if (keyword.Name == "properties") Object(keyword.Name, () => CopyFields(keyword.Value));
            else if (!keyword.Name.StartsWith('$')) keyword.WriteTo(json);
        }
    }

    private void CopyFields(JsonElement fields)
    {
        foreach (var field in fields.EnumerateObject())
            if (!s_kvctlFields.Contains(field.Name)) field.WriteTo(json);
    }

    private void Texts(string? name, params (string Name, string Value)[] fields) =>
        Object(name, () => Array.ForEach(fields, field => json.WriteString(field.Name, field.Value)));

    /// <param name="name">Null for an element of an array.</param>
    private void Object(string? name, Action writeFields)
    {
        if (name is not null) json.WritePropertyName(name);
        json.WriteStartObject();
        writeFields();
        json.WriteEndObject();
    }
}
