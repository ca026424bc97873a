using System.CommandLine;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Daemon.Ctl.Framework.Arguments;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Guesses whether a value is a secret. The web page has the same rule for keys in secrets.js.</summary>
internal static partial class SecretKeys
{
    public const string Mask = "(masked; --show-secrets shows it)";

    private static readonly string[] s_parts = ["password", "passwd", "passphrase", "secret", "credential", "apikey", "privatekey"];
    private static readonly string[] s_lastWords = ["key", "token", "pass", "pwd", "pem", "dsn"];

    public static Option<bool> Option() =>
        Parameters.Flag("--show-secrets", "on a terminal, also show the values whose keys look like secrets");

    /// <summary>Output for programs is never masked.</summary>
    public static bool AreMasked(bool isAsked, CtlContext context) =>
        !isAsked && context.Streams.OutIsTerminal && !context.Settings.Json;

    public static bool Matches(ReadOnlySpan<byte> key)
    {
        var name = Encoding.Latin1.GetString(key).ToLowerInvariant();
        var lastWord = name[(name.AsSpan().LastIndexOfAny("/._-:") + 1)..];
        return s_parts.Any(name.Contains) || s_lastWords.Contains(lastWord);
    }

    public static bool HasPrivateKey(ReadOnlySpan<byte> value) =>
        value.IndexOf("PRIVATE KEY-----"u8) >= 0 || value.IndexOf("AGE-SECRET-KEY-1"u8) >= 0;

    /// <summary>Looks for a private key, a URL with a password, and a variable with the name of a secret.</summary>
    public static bool AreIn(ReadOnlySpan<byte> value)
    {
        var text = Encoding.Latin1.GetString(value[..Math.Min(value.Length, ValueDiff.MaxBytes)]);
        return HasPrivateKey(value) || UrlWithPassword().IsMatch(text)
            || Assignment().Matches(text).Any(match => Matches(Encoding.Latin1.GetBytes(match.Groups[1].Value)));
    }

    [GeneratedRegex(@"^(?:export )?([A-Z_][A-Z0-9_]*)=[^\s$]", RegexOptions.Multiline)]
    private static partial Regex Assignment();

    [GeneratedRegex(@"://[\w.%-]+:[^\s/@$<{]{1,256}@")]
    private static partial Regex UrlWithPassword();
}
