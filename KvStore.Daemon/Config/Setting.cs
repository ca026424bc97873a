namespace KvStore.Daemon.Config;

/// <summary>One setting: its section and name in kvd.conf, and its default. packaging/kvd.conf documents its meaning.</summary>
/// <param name="Meaning">The help text of the flag.</param>
/// <param name="Flag">The flag of `kvd run`, or null if there is none.</param>
internal sealed record Setting(string Section, string Name, string Default, string Meaning = "", string? Flag = null)
{
    /// <summary>"section.name": the name in messages and reports.</summary>
    public string Key => $"{Section}.{Name}";

    /// <summary>"KVD_SECTION__NAME".</summary>
    public string EnvironmentVariable => $"KVD_{Section}__{Name}".ToUpperInvariant();
}
