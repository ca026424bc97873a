using KvStore.Daemon.Api;
using KvStore.Daemon.Api.Routes;

namespace KvStore.Tests.Docs;

/// <summary>Every route of the HTTP API, and every status of a failure.</summary>
internal static class HttpApiPage
{
    /// <summary>The introduction of the page explains these once.</summary>
    private static readonly Parameter[] s_common = [Parameters.Key, Parameters.Timeout];

    public static string Text()
    {
        var page = new Markdown().Paragraph("## Failures")
            .Table(["Status", "Meaning"], ApiErrors.Statuses.Select(status => new[] { $"{status.Status}", Markdown.Sentence(status.Meaning) }))
            .Paragraph("## Routes");
        var firstUses = new Dictionary<string, string>();
        foreach (var route in RouteTable.All)
        {
            var title = $"{route.Method} {route.Path.Replace("{key}", "KEY", StringComparison.Ordinal)}";
            page.Paragraph($"### {title}").Paragraph(Markdown.Plain(route.Summary));

            // A parameter or a header that an earlier route has with the same meaning is only named.
            var rows = RowsOf(route).ToList();
            var own = rows.Where(row => !IsNamed(row) || firstUses.TryAdd(string.Join('|', row), title)).ToList();
            page.Table(["Part", "Name", "Meaning"], own);
            page.SameAs(rows.Except(own).Select(row => (row[1], firstUses[string.Join('|', row)])));
        }

        return page.ToString();
    }

    private static bool IsNamed(string[] row) => row[0] is "query" or "header";

    private static IEnumerable<string[]> RowsOf(Route route)
    {
        foreach (var parameter in route.Parameters.Except(s_common))
        {
            var words = parameter.Words.Length == 0 ? "" : $"={string.Join('|', parameter.Words)}";
            yield return parameter.IsHeader
                ? ["header", Markdown.Code(parameter.Name + words.Replace("=", ": ", StringComparison.Ordinal)), Markdown.Plain(parameter.Meaning)]
                : ["query", Markdown.Code(parameter.Name + words), Markdown.Plain(parameter.Meaning + (parameter.IsRequired ? "; required" : ""))];
        }

        if (route.Body is { } body) yield return ["body", "", Markdown.Plain(body.Meaning)];
        foreach (var success in route.Successes)
        {
            var schemas = success.Contents.SelectMany(content => content.Schemas).Select(Markdown.Code);
            yield return [$"{success.Status}", string.Join(", ", schemas), Markdown.Plain(success.Meaning)];
            foreach (var (name, meaning) in success.Headers) yield return [$"{success.Status} header", Markdown.Code(name), Markdown.Plain(meaning)];
        }
    }
}
