using KvStore.Daemon.Notation;

namespace KvStore.Daemon.Config;

/// <summary>Finds the setting that a mistyped key most likely meant.</summary>
internal static class NearestName
{
    /// <summary>The setting whose key is nearest to <paramref name="key"/>; one that only stands in another section is nearer than any other.</summary>
    public static Setting Of(string key)
    {
        var name = key[(key.LastIndexOf('.') + 1)..];
        return Settings.All.FirstOrDefault(s => string.Equals(s.Key, key, StringComparison.OrdinalIgnoreCase))
            ?? Settings.All.FirstOrDefault(s => string.Equals(s.Name, name, StringComparison.OrdinalIgnoreCase))
            ?? Settings.All.MinBy(s => Spelling.Distance(key.ToLowerInvariant(), s.Key))!;
    }
}
