using System.CommandLine;
using System.Text.RegularExpressions;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>Pastes a connection string and its bare secret into each place. No error or log may have it.</summary>
/// <remarks>
/// Nothing leaves the cluster. The string names only its nodes, and the secret has no port, so it is no address.
/// A member refuses init and join before it reads --address. The PATH has no rclone.
/// </remarks>
[Slow]
[Parallelizable]
internal sealed partial class PastedSecretTests
{
    /// <summary>Options that get a command beyond the checks of its command line, or that make it end.</summary>
    private static readonly Dictionary<string, string[]> s_needed = new()
    {
        ["dev"] = ["--nodes=1"],
        ["exec"] = ["--env=env/"],
        ["lock"] = ["--wait=1s"],
        ["outcome"] = ["--key=k"],
        ["rollback"] = ["--to=1s"],
        ["run-once"] = ["--every=1h"],
        ["token create"] = ["--role=monitor"],
        ["token derive"] = ["--members=127.0.0.1", "--cluster-secret=key", "--secret-file=key"],
        ["token update"] = ["--role=read"],
        ["watch"] = ["--from=1"],
    };

    private KvdCluster _cluster = null!;
    private string _line = "";

    private string Secret => _line.Split(':', '@')[2];

    private string[] Pastes => [_line, Secret];

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _line = _cluster.TokenFor("shop").Trim();
        _cluster.NewSecret("key");
        _cluster.Done("snapshot", "save", _cluster.PathOf("snapshot"));
    }

    [TearDown]
    public void CheckLogs() => _cluster.Nodes.SelectMany(node => node.Log.Split('\n')).Where(Leaks).ShouldBeEmpty();

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public async Task Kvctl_repeats_no_argument_that_is_a_secret()
    {
        var root = new CommandTree().Root;
        var errors = new List<string>();
        foreach (var (path, command) in CommandsOf(root, []))
        {
            foreach (var (place, paste) in PlacesOf(command, root).SelectMany(_ => Pastes, (one, text) => (one, text)))
            {
                // These commands create files in the working directory, or start programs.
                var isProcess = place is Argument or Option { Recursive: false }
                    && (RunsChild(command) || path is ["edit"] or [_, "save" or "drill" or "derive"]);
                var words = WordsOf(path, command, place, paste);
                errors.Add(await ErrorOfAsync(words, isProcess));
                if (errors[^1].Contains(" --help'.", StringComparison.Ordinal)) continue;
                errors.Add(await ErrorOfAsync(["--json", .. words], isProcess));
            }
        }

        errors.Where(Leaks).Distinct().ShouldBeEmpty();
        errors.Count(error => error.Contains("***", StringComparison.Ordinal)).ShouldBeGreaterThan(500);
    }

    /// <summary>`run` reads its options as `check-config` does. Too few nodes keep `dev` from starting.</summary>
    [Test]
    public void Kvd_repeats_no_argument_or_setting_that_is_a_secret()
    {
        var (root, file) = (DaemonCommands.Tree(), _cluster.PathOf("pasted.conf"));
        var lines =
            from found in CommandsOf(root, [])
            where found.Path is not ["run"]
            from place in PlacesOf(found.Command, root)
            from paste in Pastes
            select WordsOf(found.Path, found.Command, place, paste);
        lines.Select(SaidBy).Where(Leaks).ShouldBeEmpty();
        foreach (var text in Pastes.SelectMany(paste => (string[])[paste, $"[cluster]\nsecret_file = {paste}"]))
        {
            File.WriteAllText(file, text);
            SaidBy(["check-config", "--config", file]).ShouldNotContain(Secret[4..12]);
        }

        string SaidBy(string[] words) =>
            $"{new ProcessRunner(KvdBinary.Path, words) { Directory = _cluster.PathOf("") }.Run()}";
    }

    [TestCase("GET /{0}")]
    [TestCase("GET /v1/{0}")]
    [TestCase("GET /v1/{0}/k")]
    [TestCase("GET /v1/keys/{0}")]
    [TestCase("GET /v1/keys/shop/k?{0}")]
    [TestCase("GET /v1/keys/shop/k?read={0}")]
    [TestCase("PUT /v1/keys/shop/k?lease={0}")]
    public async Task The_HTTP_API_repeats_no_secret(string request)
    {
        using var http = _cluster.Client(0, Secret);
        foreach (var paste in Pastes.Append(Uri.EscapeDataString(_line)))
        {
            var reply = await http.SendAsync(request.Replace("{0}", paste, StringComparison.Ordinal));
            reply.Status.ShouldBeInRange(400, 404);
            Leaks(reply.Text).ShouldBeFalse(reply.Text);
        }
    }

    [Test]
    public void A_secret_in_place_of_a_name_fails_and_names_its_token()
    {
        foreach (var paste in Pastes)
        {
            var revoke = _cluster.Operate("token", "revoke", paste, "--if-present");
            revoke.ExitCode.ShouldBe(ExitCode.Usage);
            revoke.Error.ShouldContain("it belongs to the token shop");
            _cluster.Operate("token", "create", paste).Error.ShouldContain("it belongs to the token shop");
        }

        var name = $"{Guid.NewGuid():N}";
        _cluster.Done("token", "create", name, "--all-keys");
        for (var run = 0; run < 2; run++) _cluster.Done("token", "revoke", name, "--if-present");
        Kvctl.Run(_line, "put", name, "v", "--json").Json.GetProperty("key").GetRawText().ShouldContain(name);
    }

    private static IEnumerable<(string[] Path, ToolCommand Command)> CommandsOf(ToolCommand command, string[] path) =>
        command.Subcommands.Cast<ToolCommand>().SelectMany(inner => CommandsOf(inner, [.. path, inner.Name]))
            .Prepend((path, command));

    private static bool RunsChild(ToolCommand command) => command.ChildUsage is ['-', ..];

    /// <summary>Null stands for a word too many.</summary>
    private static Symbol?[] PlacesOf(Command command, Command root) =>
    [
        .. command.Arguments,
        .. command.Options.Union(root.Options).Where(option => option.Arity.MinimumNumberOfValues > 0),
        null,
    ];

    /// <summary>Programs match an error to its request by this field.</summary>
    [GeneratedRegex("\"key\":{[^}]*}")]
    private static partial Regex KeyField();

    private bool Leaks(string text)
    {
        var rest = KeyField().Replace(text, "");
        return Secret.Chunk(8).Any(part => rest.Contains(new string(part), StringComparison.OrdinalIgnoreCase));
    }

    private string[] WordsOf(string[] path, ToolCommand command, Symbol? place, string paste)
    {
        // A value that put has stored would appear in the results of other commands.
        var filler = path is ["snapshot", not "save"] ? _cluster.PathOf("snapshot")
            : path is ["put"] ? "k" : "nosuch";
        var last = place is Argument own ? command.Arguments.IndexOf(own) : place is null ? int.MaxValue : -1;
        var arguments = command.Arguments
            .Where((argument, at) => at <= last || argument.Arity.MinimumNumberOfValues > 0)
            .SelectMany(argument => Enumerable.Repeat(
                argument == place ? paste : filler, Math.Max(1, argument.Arity.MinimumNumberOfValues)));
        var needed = s_needed.GetValueOrDefault(string.Join(' ', path), []);
        string[] pasted = place is Option ? [place.Name, paste] : place is null && !RunsChild(command) ? [paste] : [];

        // For a command that runs another, the word too many is that program.
        string[] child = !RunsChild(command) ? [] : ["--", place is null ? paste : "/bin/true"];
        return [.. path, .. arguments, .. needed.Where(word => word.Split('=')[0] != place?.Name), .. pasted, .. child];
    }

    /// <summary>Returns standard error, and after a failure also standard output.</summary>
    private async Task<string> ErrorOfAsync(string[] words, bool isProcess)
    {
        var variables = new Dictionary<string, string>
        {
            ["KVCTL_ENDPOINTS"] = _cluster.Nodes[0].LocalSocket,
            ["PATH"] = _cluster.PathOf(""),
            ["VISUAL"] = "/bin/false",
        };
        if (isProcess)
        {
            var result = new ProcessRunner(KvdBinary.Ctl, words)
            {
                Directory = _cluster.PathOf(""),
                Variables = variables.ToDictionary(pair => pair.Key, string? (pair) => pair.Value),
                Timeout = TimeSpan.FromMinutes(1),
            }.Run();
            return result.ExitCode == 0 ? result.Error : result.Out + result.Error;
        }

        var run = await CtlRun.OfAsync(words, variables);
        return run.Code == 0 ? run.Error : run.Out + run.Error;
    }
}
