using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>`--rolling KEY`, for `exec` and `watch`.</summary>
internal static class RollingOption
{
    /// <param name="action">What a change causes.</param>
    public static Option<string?> Create(string action) => Symbols.Text(
        "--rolling", "KEY", $"{action} in one instance at a time; this key records whose turn it is");

    /// <returns>Null without the option.</returns>
    /// <exception cref="UsageException">The key cannot work.</exception>
    public static byte[]? KeyOf(string? word, IEnumerable<ServiceSource> sources)
    {
        if (word is null) return null;
        if (word is "" or ['-', '-', ..]) throw new UsageException("--rolling needs a key, such as {shop}/rollout");
        var key = ValueSource.Key(word, base64: false);
        return sources.Any(source => source.Contains(key))
            ? throw new UsageException("the key of --rolling is watched, so each turn would be a change: "
                + "choose a key outside the prefix, such as {shop}/rollout beside {shop}/env/")
            : key;
    }
}
