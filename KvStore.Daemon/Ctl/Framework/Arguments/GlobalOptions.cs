using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The options that every command takes, before or after its name.</summary>
internal sealed class GlobalOptions
{
    public const string ConsistencyVariable = "KVCTL_CONSISTENCY";
    public const string ManualVariable = "KVCTL_MANUAL";
    public const string NoColorVariable = "NO_COLOR";

    private const string Default = "default";

    private static readonly TimeSpan s_defaultTimeout = TimeSpan.FromSeconds(5);

    private readonly Option<string?> _endpoints = Symbols.Text(
        "--endpoints", "H:P[,H:P...]",
        $"addresses of any nodes, or the path of a Unix socket (default: the local node). {ConnectionSource.EndpointsVariable} sets it too, "
        + "and also accepts a kvd:// connection string. Local commands, such as cluster init, need a socket");

    private readonly Option<string?> _tokenFile = Symbols.Text(
        "--token-file", "FILE",
        $"a file with a connection string (env {ConnectionSource.TokenFileVariable}; in a systemd unit, the credential named kvd)");

    private readonly Option<bool> _json = Symbols.Flag("--json", "print JSON documents, one per line (see 'kvctl schema')");

    private readonly Option<TimeSpan?> _timeout = Symbols.Duration("--timeout", "deadline of each request, also enforced by the servers (default 5s)");

    private readonly Option<string?> _consistency = Symbols.Text(
        "--consistency", "fast|strong",
        "defaults for writes and reads. fast: --fast and --local; strong: --strong and --quorum; "
        + $"unset: --strong, and reads that are never stale (env {ConsistencyVariable})");

    private readonly Option<bool> _noColor = Symbols.Flag("--no-color", $"disable coloured output (env {NoColorVariable})");

    /// <summary>Only some commands support this option, but it may precede their name.</summary>
    public Option<bool> Trace { get; } =
        Symbols.Flag("--trace", "show the latency breakdown of a put, get, delete, add or expire");

    public void AddTo(Command root)
    {
        _consistency.CompletionSources.Add("fast", "strong");
        foreach (Option option in (Option[])[_endpoints, _tokenFile, _json, _timeout, _consistency, _noColor])
        {
            option.Recursive = true;
            root.Options.Add(option);
        }

        root.Options.Add(Trace);
    }

    /// <summary>The settings of one invocation: option, else environment, else default.</summary>
    /// <param name="parse">The command line.</param>
    /// <param name="environment">Gives the value of a variable.</param>
    /// <param name="isForOwnNode">The environment can then name only a socket.</param>
    /// <exception cref="UsageException">An option or a variable has a value that is invalid.</exception>
    public Settings Read(ParseResult parse, Func<string, string?> environment, bool isForOwnNode)
    {
        var (endpoints, tokenFile) = (parse.GetValue(_endpoints), parse.GetValue(_tokenFile));
        if (endpoints?.Contains(ConnectionString.Scheme, StringComparison.Ordinal) == true)
        {
            throw new UsageException(
                "--endpoints: a connection string has a secret, and every user of this host can read arguments. "
                + $"Save it in a file and give --token-file, or put it into {ConnectionSource.EndpointsVariable}");
        }

        var heeded = isForOwnNode ? SocketsOnly(environment) : environment;
        var cluster = FindCluster(heeded, endpoints, tokenFile);
        var (consistency, consistencySource) = Pick(parse.GetValue(_consistency), "--consistency", ConsistencyVariable, environment);
        if (consistency is not ("" or "fast" or "strong")) throw new UsageException($"{consistencySource}: '{consistency}' is neither fast nor strong");
        var manual = environment(ManualVariable) ?? "";
        if (manual is not ("" or "true" or "false"))
            throw new UsageException($"{ManualVariable}: '{manual}' is neither true nor false");
        return new Settings
        {
            Endpoints = cluster is null ? [isForOwnNode ? OwnNode.Socket() : OwnNode.Endpoint()] : [.. cluster.Endpoints],
            Credentials = cluster?.Credentials,
            Json = parse.GetValue(_json),
            Timeout = parse.GetValue(_timeout) ?? s_defaultTimeout,
            Write = consistency == "fast" ? WriteMode.Fast : WriteMode.Strong,
            Read = consistency switch
            {
                "strong" => ReadConsistency.Quorum,
                "fast" => ReadConsistency.Local,
                _ => ReadConsistency.Default,
            },
            IsTimeoutGiven = parse.GetValue(_timeout) is not null,
            Trace = parse.GetValue(Trace),
            Insists = Doubt.IsOverruledBy(parse),
            NoColor = parse.GetValue(_noColor) || environment(NoColorVariable) is { Length: > 0 },
            IsProgram = manual == "false" || (manual == "" && environment(HeldLock.Variable) is { Length: > 0 }),
            Inherited = [.. VariablesFor(endpoints, tokenFile)],
            IgnoredVariable = isForOwnNode && cluster is null ? OtherClusterVariableOf(environment) : null,
        };
    }

    /// <summary>Hides the tokens and network addresses of an environment, which a command for the local node cannot use.</summary>
    private static Func<string, string?> SocketsOnly(Func<string, string?> environment) =>
        name => name == ConnectionSource.EndpointsVariable ? SocketsIn(environment(name)) : null;

    private static string? SocketsIn(string? endpoints)
    {
        if (string.IsNullOrEmpty(endpoints)) return endpoints;

        // A connection string has slashes, too.
        if (endpoints.Contains("://", StringComparison.Ordinal)) return null;
        var sockets = string.Join(',', endpoints.Trim().Trim('"', '\'').Split(',').Where(NodeAddress.IsPath));
        return sockets.Length > 0 ? sockets : null;
    }

    private static string? OtherClusterVariableOf(Func<string, string?> environment) =>
        (environment(ConnectionSource.EndpointsVariable), environment(ConnectionSource.TokenFileVariable)) switch
        {
            ({ Length: > 0 }, _) => ConnectionSource.EndpointsVariable,
            (_, { Length: > 0 }) => ConnectionSource.TokenFileVariable,
            _ => null,
        };

    private static KvClientOptions? FindCluster(Func<string, string?> environment, string? endpoints, string? tokenFile)
    {
        try
        {
            return ConnectionSource.Find(environment, endpoints, tokenFile);
        }
        catch (FormatException wrong)
        {
            throw new UsageException(wrong.Message);
        }
    }

    /// <summary>Paths become absolute, because a child may change its directory.</summary>
    private static IEnumerable<(string Name, string? Value)> VariablesFor(string? endpoints, string? tokenFile)
    {
        if (tokenFile is not null) yield return (ConnectionSource.TokenFileVariable, Path.GetFullPath(tokenFile));
        if (endpoints is not null && EndpointText.Parse(endpoints, out _) is { } addresses)
            endpoints = string.Join(',', addresses.Select(one => NodeAddress.IsPath(one) ? Path.GetFullPath(one) : one));

        // An inherited KVCTL_ENDPOINTS would override the token file in the child.
        if (endpoints is not null || tokenFile is not null) yield return (ConnectionSource.EndpointsVariable, endpoints);
    }

    private static (string Value, string Source) Pick(string? option, string optionName, string variable, Func<string, string?> environment)
    {
        if (option is not null) return (option, optionName);
        return environment(variable) is { Length: > 0 } fromVariable ? (fromVariable, variable) : ("", Default);
    }

    internal sealed record Settings
    {
        public required string[] Endpoints { get; init; }

        public Credentials? Credentials { get; init; }

        public required bool Json { get; init; }

        public required TimeSpan Timeout { get; init; }

        /// <summary>How writes are made unless the command's own options say otherwise.</summary>
        public required WriteMode Write { get; init; }

        /// <summary>The same for reads.</summary>
        public required ReadConsistency Read { get; init; }

        /// <summary>Whether <see cref="Timeout"/> is what the user wants, and not the default.</summary>
        public required bool IsTimeoutGiven { get; init; }

        /// <summary>Whether a program has started kvctl, such as the command of `lock` or `exec`.</summary>
        public bool IsProgram { get; init; }

        /// <summary>Whether --trace was given.</summary>
        public required bool Trace { get; init; }

        /// <summary>Whether --yes was given, which overrules each <see cref="Doubt"/>.</summary>
        public bool Insists { get; init; }

        /// <summary>The doubts that this invocation has found so far.</summary>
        public List<Doubt> Doubts { get; } = [];

        public required bool NoColor { get; init; }

        /// <inheritdoc cref="Hello.WriteOrigin"/>
        public WriteOrigin WriteOrigin { get; init; }

        /// <summary>The command after `--`, whose program exists. Null if none was given.</summary>
        public ChildCommand? Child { get; init; }

        /// <summary>The variables that make a kvctl inside <see cref="Child"/> use this cluster. Null unsets.</summary>
        public IReadOnlyList<(string Name, string? Value)> Inherited { get; init; } = [];

        /// <summary>The variable that names a cluster, if the command asks the local node all the same.</summary>
        public string? IgnoredVariable { get; init; }
    }
}
