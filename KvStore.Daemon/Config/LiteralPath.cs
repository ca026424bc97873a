namespace KvStore.Daemon.Config;

/// <summary>
/// Earlier releases took every text for a path: a relative one, and one with a comment, single quotes or a variable in it. A node that has its data in
/// such a directory keeps it.
/// </summary>
internal static class LiteralPath
{
    /// <summary>Every data directory has this file.</summary>
    private const string IdentityFile = "identity";

    /// <summary>The path as an earlier release read it, if that directory is in use. Otherwise null.</summary>
    /// <exception cref="ConfigException">The directory without the comment or the quotes is in use, too.</exception>
    public static string? InUse(ConfigValue value)
    {
        var literal = value.Line == 0 ? value.Text : value.Written is ['"', .. var quoted, '"'] ? quoted.Trim() : value.Written;
        if (!IsInUse(value.Setting, literal)) return null;
        if (literal == value.Text || !IsInUse(value.Setting, value.Text)) return literal;
        throw ConfigValues.Refuse(
            value,
            $"unambiguous, but \"{ConfigText.Excerpt(Path.GetFullPath(literal))}\" is in use, too. Write the right one in double quotes, without a comment");
    }

    private static bool IsInUse(Setting setting, string path) =>
        path.Length > 0 && (setting == Settings.DataDirectory ? File.Exists(Path.Combine(path, IdentityFile)) : Directory.Exists(path));
}
