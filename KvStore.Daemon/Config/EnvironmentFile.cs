namespace KvStore.Daemon.Config;

/// <summary>A file of variables as systemd reads it: see <see cref="EnvironmentSyntax"/>.</summary>
internal static class EnvironmentFile
{
    /// <param name="warn">Gets each line that is meant for kvd, and that systemd skips.</param>
    /// <returns>Nothing if there is no such file.</returns>
    /// <exception cref="ConfigException">The file cannot be read.</exception>
    public static IEnumerable<(int Line, string Name, string Value)> Read(string path, Action<string> warn)
    {
        foreach (var (line, name, value, _) in EnvironmentSyntax.Parse(string.Join('\n', LinesOf(path))))
        {
            var statement = value is null ? name : $"{name}={value}";
            if (value is not null && EnvironmentSyntax.IsName(name)) yield return (line, name, value);
            else if (statement.Contains(ConfigReader.VariablePrefix, StringComparison.Ordinal))
                warn($"{path}, line {line}: systemd ignores \"{ConfigText.Excerpt(statement)}\". Write NAME=VALUE with nothing before it");
        }
    }

    private static IReadOnlyList<string> LinesOf(string path)
    {
        try
        {
            return ConfigText.ReadLines(path, followsByteOrderMark: false);
        }
        catch (FileNotFoundException)
        {
            return [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ConfigException($"environment file {path} cannot be read: {e.Message}");
        }
    }
}
