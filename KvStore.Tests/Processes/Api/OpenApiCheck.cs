using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Daemon.Api.Routes;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Checks responses against docs/reference/openapi.json.</summary>
internal static class OpenApiCheck
{
    public static readonly string FilePath = Path.Combine(SourceFiles.Root, "docs/reference/openapi.json");

    private static readonly Lazy<JsonElement> s_description = new(() => JsonElement.Parse(File.ReadAllText(FilePath)));

    private static readonly ConcurrentDictionary<string, JsonElement> s_inlined = [];

    /// <summary>Every operation, with a target that has the key "k".</summary>
    public static IEnumerable<string> Requests =>
        from path in s_description.Value.GetProperty("paths").EnumerateObject()
        from operation in path.Value.EnumerateObject()
        select $"{operation.Name.ToUpperInvariant()} {path.Name.Replace("{key}", "k", StringComparison.Ordinal)}";

    public static void MustDescribe(string method, string target, ApiReply reply)
    {
        var failure = Resolve("#/components/responses/Failure");
        var isSuccess = reply.Status < 400;
        if (!isSuccess) failure.GetProperty("description").GetString()!.ShouldContain($"- {reply.Status}: ");
        var response = isSuccess ? OperationOf(method, target).GetProperty("responses").GetProperty($"{reply.Status}") : failure;
        if (reply.Status == 304) return;
        foreach (var name in reply.Headers.Keys.Where(name => isSuccess && (name == "ETag" || name.StartsWith("Kvd-", StringComparison.Ordinal))))
            response.GetProperty("headers").TryGetProperty(name, out _).ShouldBeTrue($"{name} is not described");
        if (!response.GetProperty("content").GetProperty(reply.Headers["Content-Type"].Split(';')[0]).TryGetProperty("schema", out var schema)) return;
        if (target == RouteTable.DescriptionPath) return;
        var whole = s_inlined.GetOrAdd(schema.GetRawText(), text => JsonElement.Parse(Inlined(text)));
        foreach (var line in reply.Lines) JsonSchemaCheck.Errors(whole, line).ShouldBeEmpty();
    }

    /// <summary>Replaces each reference by its keywords.</summary>
    private static string Inlined(string schema) => Regex.Replace(
        schema, "\"\\$ref\": \"(.*?)\"",
        reference => Inlined(Resolve(reference.Groups[1].Value).GetRawText())[1..^1]);

    private static JsonElement OperationOf(string method, string target)
    {
        var path = target.Split('?')[0];
        return s_description.Value.GetProperty("paths").EnumerateObject()
            .Single(known => known.Name == path || (known.Name.EndsWith('}') && path.StartsWith(known.Name.Split('{')[0], StringComparison.Ordinal)))
            .Value.GetProperty(method.ToLowerInvariant());
    }

    private static JsonElement Resolve(string reference) => reference.Split('/').Skip(1).Aggregate(s_description.Value, (at, name) => at.GetProperty(name));
}
