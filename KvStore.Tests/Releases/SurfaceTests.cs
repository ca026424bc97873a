using System.CommandLine;
using System.Net;
using System.Text.Json;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Tools;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Every name that the newest release offers to programs still exists.</summary>
[TestFixture]
[Parallelizable]
internal sealed class SurfaceTests
{
    [Test]
    public void Commands_and_flags_stay()
    {
        var (kvd, kvctl) = (DaemonCommands.Tree(), new CommandTree().Root);
        Lost("command", [.. Commands(kvd, "kvd").Concat(Commands(kvctl, "kvctl")).Select(found => found.Path)])
            .ShouldBeEmpty();
        Lost("flag", [.. Commands(kvd, "kvd").Concat(Commands(kvctl, "kvctl")).SelectMany(found => found.Options
            .SelectMany(option => option.Aliases.Append(option.Name)).Select(name => $"{found.Path} {name}"))]).ShouldBeEmpty();
    }

    /// <summary>DocumentTests checks that the documents have what their schemas say.</summary>
    [Test]
    public void Fields_stay_with_their_types() =>
        Lost("field", [.. Schemas.Names.SelectMany(name => Fields(JsonElement.Parse(Schemas.Find(name)!), $"{name} "))])
            .ShouldBeEmpty();

    [Test]
    public void Settings_stay() => Lost("setting", [.. Settings.All.Select(setting => setting.Key)]).ShouldBeEmpty();

    [Test]
    public void The_fields_of_storage_inspect_stay()
    {
        using var release = new Release(Release.Compatible.First());
        Lost("storage",
            [.. Paths(StorageCommandTests.Kvd("storage", "inspect", release.PathOf("n1"), "--json").Json, "")])
            .ShouldBeEmpty();
    }

    /// <summary>ReferencePageTests checks that this file describes today's routes.</summary>
    [Test]
    public void The_routes_and_parameters_of_the_HTTP_API_stay()
    {
        var api = JsonElement.Parse(File.ReadAllText(Path.Combine(SourceFiles.Root, "docs/reference/openapi.json")));
        var today =
            from path in api.GetProperty("paths").EnumerateObject()
            from method in path.Value.EnumerateObject()
            let parameters = method.Value.TryGetProperty("parameters", out var list) ? list.EnumerateArray().ToList() : []
            from suffix in parameters.Select(parameter => $" {parameter.GetProperty("name")}").Append("")
            select $"{method.Name} {path.Name}{suffix}";
        Lost("api", [.. today]).ShouldBeEmpty();
    }

    [Test]
    public async Task Metrics_labels_and_routes_stay()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        var node = cluster["n1"];
        KvdCluster.Retry(() => node.Endpoint, "put", "key", "value", "--strong");
        using var http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{node.HttpPort}") };
        var lines = (await http.GetStringAsync(new Uri("/metrics", UriKind.Relative))).Split('\n');
        var types = lines.Where(line => line.StartsWith("# TYPE ", StringComparison.Ordinal));
        Lost("metric", [.. types.Select(line => line.Split(' ')[2])]).ShouldBeEmpty();
        var labels =
            from parts in lines.Select(line => line.Split('{', '}'))
            where parts.Length == 3
            from label in parts[1].Split(',')
            select $"{parts[0]} {label.Split('=')[0]}";
        Lost("label", [.. labels]).ShouldBeEmpty();
        foreach (var route in Release.Surface("route"))
        {
            using var response = await http.GetAsync(new Uri(route[0], UriKind.Relative));
            response.StatusCode.ShouldBeOneOf([HttpStatusCode.OK, HttpStatusCode.ServiceUnavailable], route[0]);
        }
    }

    [Test]
    public void Exit_codes_stay()
    {
        ((int[])[
            ExitCode.Done, ExitCode.Unclassified, ExitCode.Usage, ExitCode.NotFound, ExitCode.ConditionFailed, ExitCode.Refused, ExitCode.OutcomeUnknown,
            ExitCode.Unauthorized, ExitCode.Unreachable, ExitCode.Cancelled, ExitCode.Partial, ExitCode.Interrupted])
                .ShouldBe([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 130]);
        ((int[])[DaemonCommands.ExitUsage, DaemonCommands.ExitCorrupt, DaemonCommands.ExitIo, DaemonCommands.ExitReplaced, ConfigException.ExitCode])
            .ShouldBe([64, 70, 74, 75, 78]);
    }

    [Test]
    public void The_option_for_the_version_works() =>
        StorageCommandTests.Kvd("--version").ShouldBe(StorageCommandTests.Kvd("version"));

    private static IEnumerable<string> Lost(string kind, HashSet<string> today)
    {
        var released = Release.Surface(kind);
        released.ShouldNotBeEmpty($"the release has no list of this kind: {kind}");
        return released.Select(words => string.Join(' ', words)).Where(name => !today.Contains(name));
    }

    private static IEnumerable<(string Path, Option[] Options)> Commands(Command command, string path, params Option[] inherited) => command.Subcommands
        .SelectMany(child => child.Aliases.Append(child.Name)
            .SelectMany(name => Commands(child, $"{path} {name}", [.. inherited, .. command.Options.Where(option => option.Recursive)])))
        .Prepend((path, [.. inherited, .. command.Options]));

    /// <summary>Path and type of each field, as record.sh writes them.</summary>
    private static IEnumerable<string> Fields(JsonElement schema, string path)
    {
        schema = WithoutNull(schema);
        if (schema.TryGetProperty("items", out var items)) return Fields(items, $"{path}[]");
        if (!schema.TryGetProperty("properties", out var properties)) return [];
        return properties.EnumerateObject()
            .SelectMany(field => Fields(field.Value, $"{path}.{field.Name}").Append($"{path}.{field.Name} {TypeOf(WithoutNull(field.Value))}"));

        static JsonElement WithoutNull(JsonElement shape) => shape.TryGetProperty("anyOf", out var choices) ? choices[0] : shape;
        static string? TypeOf(JsonElement shape) => shape.TryGetProperty("type", out var type)
            ? type.GetString() : shape.TryGetProperty("enum", out _) ? "string" : "boolean";
    }

    private static IEnumerable<string> Paths(JsonElement value, string path) => value.ValueKind switch
    {
        JsonValueKind.Object => value.EnumerateObject().SelectMany(field => Paths(field.Value, $"{path}.{field.Name}").Append($"{path}.{field.Name}")),
        JsonValueKind.Array => value.EnumerateArray().SelectMany(item => Paths(item, $"{path}[]")),
        _ => [],
    };
}
