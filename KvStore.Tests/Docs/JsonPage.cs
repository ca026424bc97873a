using System.Text.Json.Nodes;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Reporting;

namespace KvStore.Tests.Docs;

/// <summary>Every JSON document of kvctl, as a table of the fields in its schema.</summary>
internal static class JsonPage
{
    private const int MinSharedFields = 3;

    private static readonly Dictionary<string, string> s_namedShapes = new()
    {
        [PatternOf(Shape.Wide)] = "wide",
        [PatternOf(Shape.Moment)] = "time",
        [PatternOf(Shape.Version)] = "version",
        [PatternOf(Shape.Revision)] = "revision",
    };

    public static string Text()
    {
        var (page, described) = (new Markdown(), new List<Described>());
        foreach (var name in Schemas.Names.Order(StringComparer.Ordinal))
        {
            var schema = JsonNode.Parse(Schemas.Find(name)!)!;
            page.Paragraph($"## {name}").Paragraph(Markdown.Sentence($"{schema["description"]}"));
            page.Table(["Field", "Type", "Meaning"], Once(Fields(schema), "", name, described));
        }

        return page.ToString();
    }

    /// <summary>Describes each field once. Where several occur together again, one row links to them.</summary>
    /// <param name="described">The objects that the page has described, each with the link to it.</param>
    private static IEnumerable<string[]> Once(
        List<PageField> fields, string path, string document, List<Described> described)
    {
        var earlier = described.MaxBy(other => fields.Count(other.Has));
        var shared = fields.FindAll(field => earlier?.Has(field) == true);
        if (shared.Count < MinSharedFields) shared.Clear();
        var link = Markdown.Link(Markdown.Code(path == "" ? document : path), document);
        described.Add(new Described(link, [.. fields.Except(shared).Select(field => field.Definition)]));
        foreach (var field in fields.Except(shared))
        {
            var name = path + field.Name;
            var same = field.Inner.Count == 0 ? null : described.Find(other => other.Is(field.Inner));
            var type = same is null ? field.Type : $"{field.Type}, as {same.Link}";
            yield return [Markdown.Code(name), type, field.Meaning];
            if (same is not null) continue;
            foreach (var row in Once(field.Inner, name, document, described)) yield return row;
        }

        if (shared.Count == 0) yield break;
        var names = shared.Select(field => Markdown.Code(path + field.Name));
        yield return [string.Join(", ", names), "", $"as in {earlier!.Link}"];
    }

    /// <param name="separator">What precedes the name of each field.</param>
    private static List<PageField> Fields(JsonNode shape, string separator = "")
    {
        if (shape["anyOf"] is JsonArray choices) return [.. choices.SelectMany(choice => Fields(choice!, separator))];
        if (shape["items"] is { } item) return Fields(item, $"{separator.TrimEnd('.')}[].");
        if (shape["additionalProperties"] is JsonObject value) return Fields(value, $"{separator}*.");
        if (shape["required"] is not JsonArray required) return [];
        return
        [
            .. from field in shape["properties"]!.AsObject()
               where field.Key is not ("schema" or "ok")
               let type = TypeOf(field.Value!) + (required.GetValues<string>().Contains(field.Key) ? "" : "; optional")
               // A whole document inside this one has a section of its own.
               let inner = DocumentIn(field.Value!) is null ? Fields(field.Value!, ".") : []
               let meaning = Markdown.Plain($"{field.Value!["description"]}")
               select new PageField(separator + field.Key, type, meaning, inner),
        ];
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

    private sealed record PageField(string Name, string Type, string Meaning, List<PageField> Inner)
    {
        public string Definition =>
            $"{Name.Split('.')[^1]} {Type} {Meaning} ({string.Join('\n', Inner.Select(inner => inner.Definition))})";
    }

    private sealed record Described(string Link, List<string> Definitions)
    {
        public bool Has(PageField field) => Definitions.Contains(field.Definition);

        public bool Is(List<PageField> fields) => Definitions.SequenceEqual(fields.Select(field => field.Definition));
    }
}
