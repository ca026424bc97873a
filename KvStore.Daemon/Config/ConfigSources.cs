namespace KvStore.Daemon.Config;

/// <summary>Where a configuration is read from. Later sources win: defaults, file, environment file, environment, flags.</summary>
internal sealed record ConfigSources
{
    /// <summary>The file that must exist (--config), or null: <see cref="DefaultFile"/>, if it exists.</summary>
    public string? File { get; init; }

    /// <summary>Read if no other file is named.</summary>
    public string DefaultFile { get; init; } = Settings.DefaultFile;

    /// <summary>Variables that systemd gives to the service (EnvironmentFile= in the unit); read if it exists. Null: none.</summary>
    public string? EnvironmentFile { get; init; }

    /// <summary>Environment variables; those that do not begin with KVD_ are ignored.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>Flags that were given, in order, each with the name <see cref="Setting.Flag"/> says and its argument.</summary>
    public IReadOnlyList<KeyValuePair<string, string>> Flags { get; init; } = [];

    /// <summary>The addresses of a host's name; throws <see cref="System.Net.Sockets.SocketException"/> if it has none.</summary>
    public Func<string, System.Net.IPAddress[]> Resolve { get; init; } = System.Net.Dns.GetHostAddresses;

    /// <summary>The defaults of the memory budgets are divided by this.</summary>
    internal int MemoryDivisor { get; init; } = MemoryLimit.Divisor;

    /// <summary>The environment of this process.</summary>
    public static IReadOnlyDictionary<string, string> ProcessEnvironment()
    {
        var variables = new Dictionary<string, string>();
        foreach (System.Collections.DictionaryEntry entry in System.Environment.GetEnvironmentVariables())
        {
            if (entry.Key is string name && entry.Value is string value) variables[name] = value;
        }

        return variables;
    }
}
