namespace KvStore.Daemon.Config;

/// <summary>The text a setting has and where it came from: "default", a file's path, an environment variable or a flag.</summary>
internal sealed record ConfigValue(Setting Setting, string Text, string Origin)
{
    /// <summary>Its line in kvd.conf; 0 if it came from elsewhere.</summary>
    public int Line { get; init; }

    /// <summary>Its text in kvd.conf, with quotes and comment; empty if it came from elsewhere.</summary>
    public string Written { get; init; } = "";

    internal const string DefaultOrigin = "default";

    /// <summary>The origin for messages, with the line if there is one.</summary>
    public string Place => Line > 0 ? $"{Origin}, line {Line}" : Origin;
}
