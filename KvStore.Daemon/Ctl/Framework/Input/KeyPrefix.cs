using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>Finds the mistakes that make a prefix cover other keys than the user meant.</summary>
internal static class KeyPrefix
{
    /// <summary>Whether a byte continues a name, or closes one as the brace of {shop} does. A separator does neither.</summary>
    public static bool IsInName(byte letter) =>
        char.IsAsciiLetterOrDigit((char)letter) || letter >= 0x80 || "}])>'\" \r\n*?"u8.Contains(letter);

    public static bool EndsWithinName(ReadOnlySpan<byte> prefix) => prefix is [.., var last] && IsInName(last);

    /// <exception cref="UsageException">The prefix ends with a star.</exception>
    public static void RefuseWildcard(ReadOnlySpan<byte> prefix)
    {
        if (prefix is [.., (byte)'*'])
            throw new UsageException($"the prefix '{KeyText.Display(prefix)}' takes no wildcards: leave out the *");
    }

    /// <exception cref="UsageException">The prefix ends with a star, or within a name.</exception>
    public static void RequireSeparator(ReadOnlySpan<byte> prefix)
    {
        RefuseWildcard(prefix);
        if (!EndsWithinName(prefix)) return;
        throw new UsageException($"the prefix '{KeyText.Display(prefix)}' ends within a name: add a separator such as /");
    }

    /// <summary>Returns the warning for a prefix that also covers longer names, or null. The prefix user/4 covers user/42.</summary>
    /// <param name="keys">Keys with the prefix, among which it looks for an example.</param>
    public static string? OpenEndOf(byte[] prefix, IEnumerable<byte[]> keys)
    {
        if (!EndsWithinName(prefix)) return null;
        if (EtcdKeys.Prefix.SequenceEqual(prefix)) return "the prefix '{etcd}' covers all keys of the etcd listener";
        var longer = keys.FirstOrDefault(key => key.Length > prefix.Length && IsInName(key[prefix.Length]));
        var example = longer is null ? "" : $", such as '{KeyText.Display(longer)}'";
        return $"the prefix '{KeyText.Display(prefix)}' ends within a name, so it also covers longer names{example}";
    }

    /// <summary>Returns the warning for a prefix in which a shell variable seems to have been empty, or null.</summary>
    public static string? GapOf(ReadOnlySpan<byte> prefix)
    {
        var hasGap = prefix.Count("//"u8) > prefix.Count("://"u8) || prefix.StartsWith("{}"u8);
        return hasGap ? $"the prefix '{KeyText.Display(prefix)}' has an empty part: check its shell variables" : null;
    }
}
