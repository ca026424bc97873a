using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Describes routes in OpenAPI 3.1. The schema of a body of JSON lines is that of one line.</summary>
internal sealed class OpenApiDocument(Utf8JsonWriter json)
{
    private const string Introduction = "Keys are percent-encoded bytes; a slash may be written as / or %2F. "
        + "An empty {key} takes the key from the query parameter key. Every GET also works as HEAD. "
        + "In application/x-ndjson, the schema is that of each line. Documents may gain fields.";

    private static readonly JsonWriterOptions s_options = new() { Indented = true, NewLine = "\n", Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly OpenApiSchemas _schemas = new();

    public static byte[] Of(IReadOnlyList<Route> routes)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, s_options)) new OpenApiDocument(json).Write(routes);
        return [.. bytes.WrittenSpan, (byte)'\n'];
    }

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
        Object("components", WriteComponents);
    });

    private void WriteOperation(Route route) => Object(route.Method.ToLowerInvariant(), () =>
    {
        json.WriteString("operationId", route.Id);
        json.WriteString("summary", route.Summary);
        var described = Array.FindAll(route.Parameters, parameter => parameter.IsOnlyDescribed);
        var lines = described.Select(
            parameter => $"{(parameter.IsHeader ? "Header" : "Parameter")} {parameter.Name}: {parameter.Meaning}.");
        if (described.Length > 0) json.WriteString("description", string.Join('\n', lines));
        json.WriteStartArray("parameters");
        if (route.HasKey) WriteParameter(new Parameter("key", "the key, 1 to 4,096 bytes") { IsRequired = true }, "path");

        // Generated clients could not tell the query's key from the path's.
        foreach (var parameter in route.Parameters.Except([Parameters.Key, .. described]))
            WriteParameter(parameter, parameter.IsHeader ? "header" : "query");
        json.WriteEndArray();
        if (route.Body is var (type, meaning)) Object("requestBody", () => WriteBody(route, type, meaning));
        Object("responses", () =>
        {
            foreach (var success in route.Successes) WriteSuccess(route, success);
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
            if (parameter.Type == "integer") json.WriteString("format", "int64");
            if (parameter.Words.Length == 0) return;
            json.WriteStartArray("enum");
            foreach (var word in parameter.Words) json.WriteStringValue(word);
            json.WriteEndArray();
        });
    });

    private void WriteSuccess(Route route, Success success) => Object($"{success.Status}", () =>
    {
        WriteContent(success.Meaning, [.. success.Contents.SelectMany(content => FormsOf(route, content))]);
        var headers = success.Headers;
        if (route.Parameters.Contains(Parameters.IdempotencyKey))
            headers = [.. headers, ("Kvd-Time", "with an Idempotency-Key: the cluster time, in Unix milliseconds")];
        if (headers.Length == 0) return;
        Object("headers", () => Array.ForEach(headers, header => Object(header.Name, () =>
        {
            json.WriteString("description", header.Meaning);
            Texts("schema", ("type", "string"));
        })));
    });

    private void WriteBody(Route route, string type, string meaning) => WriteContent(meaning, type == Success.JsonLines
        ? [(Success.Json, OpenApiSchemas.ArrayOf(_schemas.BodyLine(route))), (type, _schemas.BodyLine(route))]
        : [(type, new JsonObject { ["type"] = "string", ["format"] = "binary" })]);

    /// <summary>A generated client asks for the first media type, and has one result type for all statuses.</summary>
    private (string, JsonObject?)[] FormsOf(Route route, (string Type, string[] Schemas) content)
    {
        var (type, own) = content;
        if (own.Length == 0) return [(type, type == Success.Json ? new JsonObject { ["type"] = "object" } : null)];
        if (type != Success.JsonLines) return [(type, _schemas.Of(own))];
        var all = route.Successes.SelectMany(success => success.Contents).SelectMany(each => each.Schemas).Distinct();
        var line = new JsonObject { ["anyOf"] = new JsonArray([.. own.Select(name => _schemas.Of([name]))]) };

        // A deletion fits the type of a listing's other lines, whose name generated clients have.
        var array = OpenApiSchemas.ArrayOf(_schemas.Of(all.Except([DeletedDocument.Schema])));
        return [(Success.Json, array), (type, own.Length > 1 ? line : _schemas.Of(own))];
    }

    private void WriteContent(string meaning, (string Type, JsonObject? Schema)[] contents)
    {
        json.WriteString("description", meaning);
        if (contents.Length == 0) return;
        Object("content", () => Array.ForEach(contents, form => Object(form.Type, () => Copy("schema", form.Schema))));
    }

    private void WriteComponents()
    {
        Object("securitySchemes", () =>
        {
            Texts("bearer", ("type", "http"), ("scheme", "bearer"), ("description", "the SECRET of kvd://NAME:SECRET@..."));
            Texts("basic", ("type", "http"), ("scheme", "basic"), ("description", "NAME and SECRET"));
        });
        var statuses = string.Join("\n", ApiErrors.Statuses.Select(status => $"- {status.Status}: {status.Meaning}"));
        var failure = _schemas.Of([ErrorDocument.Schema]);
        Object("responses", () => Object("Failure", () => WriteContent(statuses, [(Success.Json, failure)])));
        Copy("schemas", _schemas.Components);
    }

    private void Copy(string name, JsonObject? value)
    {
        if (value is null) return;
        json.WritePropertyName(name);
        value.WriteTo(json);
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
