using System.Text.Json;
using System.Text.Json.Nodes;
using Json.Schema;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>Validates documents with JsonSchema.Net.</summary>
internal static class JsonSchemaCheck
{
    private static readonly Dialect s_strict = Dialect.Draft202012.With([], allowUnknownKeywords: false);

    /// <summary>Returns the violations with their paths. A field that the schema does not name is one.</summary>
    public static List<string> Errors(JsonElement schema, JsonElement value)
    {
        var closed = JsonNode.Parse(schema.GetRawText())!.AsObject();
        closed.Remove("$id");
        closed.Remove("$schema");
        Close(closed);
        var options = new EvaluationOptions { OutputFormat = OutputFormat.List };
        var build = new BuildOptions { Dialect = s_strict, SchemaRegistry = new SchemaRegistry() };
        var result = JsonSchema.FromText(closed.ToJsonString(), build).Evaluate(value, options);
        var errors = (result.Details ?? []).Where(detail => detail.Errors is { Count: > 0 })
            .Select(detail => $"{detail.InstanceLocation}: {string.Join("; ", detail.Errors!.Values)}");
        return result.IsValid ? [] : [$"{value} is invalid", .. errors];
    }

    /// <summary>The published schemas allow further fields, so that a later release can add some.</summary>
    private static void Close(JsonNode? node)
    {
        if (node is not JsonObject schema) return;
        var choices = (schema["anyOf"] ?? schema["oneOf"])?.AsArray();
        if (choices is null && schema["additionalProperties"] is not JsonObject) schema["additionalProperties"] = false;
        foreach (var choice in choices ?? []) Close(choice);
        foreach (var (_, field) in schema["properties"]?.AsObject() ?? []) Close(field);
        Close(schema["items"]);
        Close(schema["additionalProperties"]);
    }
}
