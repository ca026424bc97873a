using System.Text;
using System.Text.RegularExpressions;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>Finds the mistakes that make a prefix cover other keys than the user meant.</summary>
internal static partial class KeyPrefix
{
    private const string AsItIs = "use the prefix as it is";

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

    /// <summary>
    /// Returns the doubt about a prefix that covers a longer name, as user/4 covers user/42, or null.
    /// </summary>
    /// <param name="keys">The keys among which it looks for such a neighbour.</param>
    /// <param name="insistence">See <see cref="Doubt.Insistence"/>.</param>
    public static Doubt? NeighbourOf(byte[] prefix, IEnumerable<byte[]> keys, string insistence)
    {
        if (!CanHaveNeighbours(prefix)) return null;
        var covered = keys.Where(key => key.AsSpan().StartsWith(prefix)).ToList();
        var isNested = covered.Exists(key => key.AsSpan().ContainsAny("/:"u8));
        if (covered.Find(key => key.Length > prefix.Length && Continues(key[prefix.Length])) is not { } neighbour)
            return null;
        var text = KeyText.Display(prefix);
        return new Doubt(
            $"the prefix '{text}' ends within a name, so it also covers '{KeyText.Display(neighbour)}'",
            $"End it with a separator, as in '{text}/'", insistence);

        // These three separate the parts of DB_HOST, but shop-eu/a has the name shop-eu. A hash tag ends at its brace.
        bool Continues(byte next) => IsInName(next) || (isNested && prefix[^1] != '}'
            && (next is (byte)'_' or (byte)'.' || (next == '-' && !EndsWithYearOrMonth(prefix))));
    }

    /// <summary>Returns the first key for each byte that follows the prefix, which shows any neighbour.</summary>
    public static async Task<List<byte[]>> SampleAsync(KvClient client, byte[] prefix, CtlContext context)
    {
        var keys = new List<byte[]>();
        if (context.Settings.Insists || !CanHaveNeighbours(prefix)) return keys;
        byte[] start = [.. prefix, 0];
        while (await FirstKeyAsync(client, prefix, start, context) is { } key)
        {
            keys.Add(key);
            if (IsInName(key[prefix.Length])) break;
            start[^1] = (byte)(key[prefix.Length] + 1);
        }

        return keys;
    }

    /// <inheritdoc cref="CheckAsync"/>
    public static Task CheckDeletionAsync(KvClient client, byte[] prefix, CtlContext context) =>
        CheckAsync(client, prefix, "delete that key, too", WildcardOf(prefix), context);

    /// <summary>Checks the key of a manual delete, which may have been meant as a folder or a pattern.</summary>
    /// <exception cref="UsageException">It has no record, but keys below it have.</exception>
    public static async Task CheckKeyAsync(KvClient client, byte[] key, CtlContext context)
    {
        if (key is not [.., (byte)'/' or (byte)'*'] || !context.Settings.WriteOrigin.IsManual) return;
        var prefix = key.AsSpan().TrimEnd((byte)'*').ToArray();
        if (context.Settings.Insists || await FirstKeyAsync(client, prefix, [], context) is not { } below) return;
        if (await FirstKeyAsync(client, key, [], context) is { } own && own.Length == key.Length) return;
        var cause = $"'{KeyText.Display(key)}' is no key, so keys such as '{KeyText.Display(below)}' would stay";
        Doubt.Refuse(new Doubt(cause, "For all keys with a prefix, use --prefix", "delete only that key"), context);
    }

    /// <summary>Checks a prefix that a token is about to get.</summary>
    /// <inheritdoc cref="CheckAsync"/>
    public static Task CheckGrantAsync(KvClient client, byte[] prefix, CtlContext context) =>
        CheckAsync(client, prefix, "allow that key, too", WildcardOf(prefix) ?? ListOf(prefix), context);

    /// <summary>Returns the doubt about a prefix that looks like a pattern, or null.</summary>
    public static Doubt? WildcardOf(ReadOnlySpan<byte> prefix) => prefix.Contains((byte)'*')
        ? new Doubt($"the prefix '{KeyText.Display(prefix)}' takes no wildcards", "Leave out the *", AsItIs)
        : null;

    /// <summary>Returns the doubt about a prefix in which a shell variable seems to have been empty, or null.</summary>
    public static Doubt? EmptyPartOf(ReadOnlySpan<byte> prefix) =>
        prefix.Count("//"u8) > prefix.Count("://"u8) || prefix.StartsWith("{}"u8)
            ? new Doubt($"the prefix '{KeyText.Display(prefix)}' has an empty part", "Check its variables", AsItIs)
            : null;

    /// <summary>Collects a doubt if the prefix covers a neighbour, or if a slip makes it miss all keys.</summary>
    private static async Task CheckAsync(
        KvClient client, byte[] prefix, string insistence, Doubt? slip, CtlContext context)
    {
        if (context.Settings.Insists) return;
        Doubt.Collect(NeighbourOf(prefix, await SampleAsync(client, prefix, context), insistence), context);
        slip ??= EmptyPartOf(prefix);
        if (slip is not null && await FirstKeyAsync(client, prefix, [], context) is null) Doubt.Collect(slip, context);
    }

    private static Doubt? ListOf(ReadOnlySpan<byte> prefix) => prefix.ContainsAny(",;"u8) || prefix.IndexOf("/ "u8) >= 0
        ? new Doubt($"'{KeyText.Display(prefix)}' is one prefix, and no list", "For several, repeat the option", AsItIs)
        : null;

    /// <summary>log/2026-01-05 lies within log/2026-01, and is no neighbour of it.</summary>
    private static bool EndsWithYearOrMonth(byte[] prefix) => YearOrMonth().IsMatch(Encoding.Latin1.GetString(prefix));

    [GeneratedRegex(@"(?<![0-9])20[0-9]{2}(-[01][0-9])?\z")]
    private static partial Regex YearOrMonth();

    /// <summary>The keys of the etcd listener follow their hash tag without a separator.</summary>
    private static bool CanHaveNeighbours(byte[] prefix) =>
        EndsWithinName(prefix) && prefix.Length < Limits.KeyBytes && !EtcdKeys.Prefix.SequenceEqual(prefix);

    private static async Task<byte[]?> FirstKeyAsync(KvClient client, byte[] prefix, byte[] start, CtlContext context)
    {
        // The command may be a fast write on a node that is cut off.
        var request = new ScanRequest
        {
            Consistency = ReadConsistency.Local,
            Prefix = prefix,
            Start = start,
            KeysOnly = true,
            LimitRecords = 1,
        };
        return await context.ScanAsync(client, request).SelectMany(page => page.Records)
            .Select(record => record.Key.ToArray()).FirstOrDefaultAsync(context.Interrupted);
    }
}
