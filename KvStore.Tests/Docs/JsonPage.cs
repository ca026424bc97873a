using System.Text.Json.Nodes;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Reporting;

namespace KvStore.Tests.Docs;

/// <summary>Every JSON document of kvctl, as a table of the fields in its schema.</summary>
internal static class JsonPage
{
    private static readonly Dictionary<string, string> s_namedShapes = new()
    {
        [PatternOf(Shape.Wide)] = "wide",
        [PatternOf(Shape.Moment)] = "time",
        [PatternOf(Shape.Version)] = "version",
        [PatternOf(Shape.Revision)] = "revision",
    };

    public static string Text()
    {
        var page = new Markdown();
        foreach (var name in Schemas.Names.Order(StringComparer.Ordinal))
        {
            var schema = JsonNode.Parse(Schemas.Find(name)!)!;
            page.Paragraph($"## {name}").Paragraph(Markdown.Sentence($"{schema["description"]}")).Table(["Field", "Type", "Meaning"], Rows(schema, ""));
        }

        return page.ToString();
    }

    private static IEnumerable<string[]> Rows(JsonNode shape, string path)
    {
        if (shape["anyOf"] is JsonArray choices) return choices.SelectMany(choice => Rows(choice!, path));
        if (shape["items"] is { } item) return Rows(item, $"{path}[]");
        if (shape["additionalProperties"] is JsonObject value) return Rows(value, $"{path}.*");
        if (shape["required"] is not JsonArray required) return [];
        return shape["properties"]!.AsObject().Where(field => field.Key is not ("schema" or "ok")).SelectMany(field =>
        {
            var name = $"{path}.{field.Key}".TrimStart('.');
            var type = TypeOf(field.Value!) + (required.GetValues<string>().Contains(field.Key) ? "" : "; optional");
            string[] row = [Markdown.Code(name), type, Markdown.Plain($"{field.Value!["description"]}")];

            // A whole document inside this one has a section of its own.
            return DocumentIn(field.Value) is null ? Rows(field.Value, name).Prepend(row) : [row];
        });
    }

    private static string TypeOf(JsonNode shape)
    {
        if (shape["anyOf"] is JsonArray choices) return string.Join(" or ", choices.Select(choice => TypeOf(choice!)));
        if (shape["enum"] is JsonArray words) return string.Join(", ", words.Select(word => Markdown.Code($"{word}")));
        if (shape["items"] is { } item) return $"array of {Grouped(item)}";
        if (shape["additionalProperties"] is JsonObject value) return $"map to {Grouped(value)}";
        if (shape["pattern"] is { } pattern) return s_namedShapes.GetValueOrDefault($"{pattern}", "string");
        if (shape["maxProperties"] is not null) return "bytes";
        return DocumentIn(shape) is { } name ? Markdown.Code(name) : $"{shape["type"]}";
    }

    private static string Grouped(JsonNode shape) => shape["anyOf"] is null ? TypeOf(shape) : $"({TypeOf(shape)})";

    private static string? DocumentIn(JsonNode shape) =>
        (shape["items"] ?? shape["anyOf"]?[0]) is { } inner ? DocumentIn(inner) : shape["properties"]?["schema"]?["enum"]?[0]?.ToString();

    private static string PatternOf(Shape shape) =>
        $"{JsonNode.Parse(Shape.Document("", ok: true, "", [new Field("field", shape, "")]))!["properties"]!["field"]!["pattern"]}";
}
