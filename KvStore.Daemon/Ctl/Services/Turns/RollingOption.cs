using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>The key of the turn, for `exec` and `watch`.</summary>
internal static class RollingOption
{
    /// <summary>Returns the key of --rolling, or else the derived one. Null with --no-rolling.</summary>
    /// <exception cref="UsageException">The key cannot work.</exception>
    public static byte[]? KeyOf(string? word, bool isOff, ServiceProcess process, IReadOnlyList<ServiceSource> sources)
    {
        if (isOff) return null;
        return KeyOf(word, sources) ?? Fitting(TurnKey.Of(process.Service, sources[0].Prefix));
    }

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
            : Fitting(key);
    }

    private static byte[] Fitting(byte[] key) => key.Length <= Limits.KeyBytes
        ? key
        : throw new UsageException($"the turn's key has over {Limits.KeyBytes} bytes: give --rolling a shorter one");
}
