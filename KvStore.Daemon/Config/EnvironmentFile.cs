using System.Text;

namespace KvStore.Daemon.Config;

/// <summary>A file of variables as systemd reads it: see <see cref="EnvironmentSyntax"/>.</summary>
internal static class EnvironmentFile
{
    /// <param name="warn">Gets each line that is meant for kvd, and that systemd skips.</param>
    /// <returns>Nothing if there is no such file.</returns>
    /// <exception cref="ConfigException">The file cannot be read.</exception>
    public static IEnumerable<(int Line, string Name, string Value)> Read(string path, Action<string> warn)
    {
        foreach (var (line, name, value, _) in EnvironmentSyntax.Parse(TextOf(path)))
        {
            var statement = value is null ? name : $"{name}={value}";
            if (value is not null && EnvironmentSyntax.IsName(name)) yield return (line, name, value);
            else if (statement.Contains(ConfigReader.VariablePrefix, StringComparison.Ordinal))
                warn($"{path}, line {line}: systemd ignores \"{ConfigText.Excerpt(statement)}\". Write NAME=VALUE with nothing before it");
        }
    }

    /// <summary>systemd takes a byte order mark for a part of the first name.</summary>
    private static string TextOf(string path)
    {
        try
        {
            var text = Encoding.UTF8.GetString(ConfigText.ReadBytes(path));
            return text.Contains('\0')
                ? throw new IOException("it has a zero byte, as UTF-16 has. Save it as UTF-8, which systemd needs")
                : text.Replace("\r\n", "\n", StringComparison.Ordinal).Replace('\r', '\n');
        }
        catch (FileNotFoundException)
        {
            return "";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ConfigException($"environment file {path} cannot be read: {e.Message}");
        }
    }
}
