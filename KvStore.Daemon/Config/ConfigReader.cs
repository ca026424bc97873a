using KvStore.Daemon.Notation;

namespace KvStore.Daemon.Config;

/// <summary>Gathers the text of every setting from its sources, the later over the earlier, and refuses what it does not know.</summary>
internal sealed class ConfigReader
{
    public const string VariablePrefix = "KVD_";

    private readonly Dictionary<string, ConfigValue> _values =
        Settings.All.ToDictionary(s => s.Key, s => new ConfigValue(s, s.Default, ConfigValue.DefaultOrigin), StringComparer.OrdinalIgnoreCase);

    private readonly List<string> _warnings = [];

    public static ConfigReader Read(ConfigSources sources)
    {
        var reader = new ConfigReader();
        reader.ReadFile(sources.File ?? sources.DefaultFile, mustExist: sources.File is not null);
        if (sources.EnvironmentFile is { } variables)
        {
            foreach (var (line, name, value) in EnvironmentFile.Read(variables, reader._warnings.Add))
                reader.ReadVariable(name, value, $"{ConfigText.Excerpt(name)} in {variables}, line {line}");
        }

        foreach (var (name, value) in sources.Environment.OrderBy(v => v.Key, StringComparer.Ordinal)) reader.ReadVariable(name, value, name);
        foreach (var (flag, value) in sources.Flags) reader.ReadFlag(flag, value);
        if (sources.MemoryDivisor > 1) reader.ShrinkDefaults(sources.MemoryDivisor);
        return reader;
    }

    /// <summary>In the order of <see cref="Settings.All"/>.</summary>
    public IReadOnlyList<ConfigValue> Values => [.. Settings.All.Select(s => _values[s.Key])];

    /// <inheritdoc cref="KvdConfig.Warnings"/>
    public IReadOnlyList<string> Warnings => _warnings;

    public ConfigValue this[Setting setting] => _values[setting.Key];

    /// <summary>
    /// A file counts as absent only if both checks agree. <see cref="File.Exists"/> is also false for a file in a directory that this process may not enter,
    /// and opening also fails with 'not found' for a link to an unmounted disk.
    /// </summary>
    private void ReadFile(string path, bool mustExist)
    {
        string[] lines;
        try
        {
            lines = ConfigText.Read(path).Split(["\r\n", "\r", "\n"], StringSplitOptions.None);
        }
        catch (FileNotFoundException) when (!mustExist && !File.Exists(path))
        {
            return;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            var remedy = e is UnauthorizedAccessException
                ? $". This process runs as the user {Environment.UserName}; 'namei -l {path}' shows the permissions along the path"
                : "";
            throw new ConfigException($"configuration file {path} cannot be read: {e.Message}{remedy}");
        }

        foreach (var (line, key, text, written) in ConfigFile.Parse(path, lines))
        {
            var setting = Find(key, $"{path}, line {line}");
            _values[setting.Key] = new ConfigValue(setting, text, path) { Line = line, Written = written };
        }
    }

    private void ReadVariable(string name, string value, string origin)
    {
        if (!name.StartsWith(VariablePrefix, StringComparison.Ordinal)) return;
        var parts = name[VariablePrefix.Length..].Split("__");
        if (parts.Length == 2)
        {
            var setting = Find($"{parts[0]}.{parts[1]}".ToLowerInvariant(), origin);
            _values[setting.Key] = new ConfigValue(setting, value.Trim(), origin);
        }
        else if (!IsServiceLink(name) && Settings.All.FirstOrDefault(s => IsMistyped(name, s)) is { } near)
        {
            // KVD_NODE_NAME would otherwise be ignored in silence. Other KVD_ variables belong to other programs (KVD_BINARY).
            var meant = NearestName.Of(ConfigText.Excerpt($"{near.Section}.{name[(VariablePrefix.Length + near.Section.Length + 1)..]}"));
            throw new ConfigException(
                $"environment variable {origin} names no key: section and key are separated by two underscores; did you mean {meant.EnvironmentVariable}?");
        }
    }

    /// <summary>For a Service named kvd-node, Kubernetes sets KVD_NODE_PORT, KVD_NODE_SERVICE_HOST and more.</summary>
    private static bool IsServiceLink(string variable) =>
        variable.EndsWith("_SERVICE_HOST", StringComparison.Ordinal) || variable.Split('_').Contains("PORT");

    /// <summary>Names such as KVD_API_URL and KVD_TLS_CA are common in applications, so in these sections only the name of a real key counts.</summary>
    private static bool IsMistyped(string variable, Setting setting) => setting.Section is "api" or "etcd" or "tls"
        ? variable == setting.EnvironmentVariable.Replace("__", "_", StringComparison.Ordinal)
        : variable.StartsWith($"{VariablePrefix}{setting.Section}_".ToUpperInvariant(), StringComparison.Ordinal);

    private void ReadFlag(string flag, string value)
    {
        var setting = Settings.All.FirstOrDefault(s => s.Flag == flag)
            ?? throw new ArgumentException($"no setting has the flag {flag}", nameof(flag));
        _values[setting.Key] = new ConfigValue(setting, value, flag);
    }

    private Setting Find(string key, string place)
    {
        if (_values.TryGetValue(key, out var known)) return known.Setting;
        var shown = ConfigText.Excerpt(key);
        var nearest = NearestName.Of(shown);
        throw new ConfigException(
            $"unknown key {shown} in {place}; did you mean {nearest.Key}?{(shown.Contains('.') ? "" : $" It belongs below the line [{nearest.Section}]")}");
    }

    private void ShrinkDefaults(int divisor)
    {
        Shrink(Settings.MemTable);
        Shrink(Settings.BlockCache);

        // The limit of the node must stay above that of one partition.
        if (this[Settings.UncommittedPerPartition].Origin == ConfigValue.DefaultOrigin) Shrink(Settings.Uncommitted);

        void Shrink(Setting setting)
        {
            if (this[setting] is not { Origin: ConfigValue.DefaultOrigin } value) return;
            _values[setting.Key] = value with { Text = SizeText.Format(ConfigValues.Bytes(value, 0, long.MaxValue) / divisor) };
        }
    }
}
