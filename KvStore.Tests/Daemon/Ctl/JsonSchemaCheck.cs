using System.Text.Json;
using System.Text.Json.Nodes;
using Json.Schema;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>Validates documents with JsonSchema.Net.</summary>
internal static class JsonSchemaCheck
{
    /// <summary>Returns the violations with their paths. A field that the schema does not name is one.</summary>
    public static List<string> Errors(JsonElement schema, JsonElement value)
    {
        var closed = JsonNode.Parse(schema.GetRawText())!.AsObject();
        closed.Remove("$id");
        Close(closed);
        var options = new EvaluationOptions { OutputFormat = OutputFormat.List, EvaluateAs = SpecVersion.Draft202012 };
        var result = JsonSchema.FromText(closed.ToJsonString()).Evaluate(value, options);
        var errors = result.Details.Where(detail => detail.HasErrors)
            .Select(detail => $"{detail.InstanceLocation}: {string.Join("; ", detail.Errors!.Values)}");
        return result.IsValid ? [] : [$"{value} is invalid", .. errors];
    }

    /// <summary>The published schemas allow further fields, so that a later release can add some.</summary>
    private static void Close(JsonNode? node)
    {
        if (node is not JsonObject schema) return;
        foreach (var keyword in schema.Select(pair => pair.Key))
            if (SchemaKeywordRegistry.GetImplementationType(keyword) is null) throw new FormatException($"unknown keyword {keyword}");
        var choices = (schema["anyOf"] ?? schema["oneOf"])?.AsArray();
        if (choices is null && schema["additionalProperties"] is not JsonObject) schema["additionalProperties"] = false;
        foreach (var choice in choices ?? []) Close(choice);
        foreach (var (_, field) in schema["properties"]?.AsObject() ?? []) Close(field);
        Close(schema["items"]);
        Close(schema["additionalProperties"]);
    }
}
