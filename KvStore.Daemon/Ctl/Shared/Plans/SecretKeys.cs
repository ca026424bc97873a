using System.CommandLine;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Secrets;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Guesses whether a value is a secret. The web page has the same rule for keys in secrets.js.</summary>
internal static partial class SecretKeys
{
    public const string Mask = "(masked; --show-secrets shows it)";

    private static readonly string[] s_parts = ["password", "passwd", "passphrase", "secret", "credential", "apikey", "privatekey"];
    private static readonly string[] s_lastWords = ["key", "token", "pass", "pwd", "pem", "dsn"];

    public static Option<bool> Option() =>
        Symbols.Flag("--show-secrets", "also show the values that look like secrets");

    /// <summary>Text is masked even in a pipe, which often ends in a log. JSON is for programs.</summary>
    public static bool AreMasked(bool isAsked, CtlContext context) => !isAsked && !context.Settings.Json;

    public static bool Matches(ReadOnlySpan<byte> key)
    {
        var name = Encoding.Latin1.GetString(key).ToLowerInvariant();
        var lastWord = name[(name.AsSpan().LastIndexOfAny("/._-:") + 1)..];
        return s_parts.Any(name.Contains) || s_lastWords.Contains(lastWord);
    }

    public static bool HasPrivateKey(ReadOnlySpan<byte> value) =>
        value.IndexOf("PRIVATE KEY-----"u8) >= 0 || value.IndexOf("AGE-SECRET-KEY-1"u8) >= 0;

    /// <summary>Whether a value needs a mask. A needless mask does no harm, so a variable's name is enough.</summary>
    public static bool AreIn(ReadOnlySpan<byte> value)
    {
        var text = TextFile.Searchable(value[..Math.Min(value.Length, ValueDiff.MaxBytes)]);
        return HasPrivateKey(value) || Suspects(text).Any() || SecretText.HasSecret(text);
    }

    /// <summary>The variables in a text that have the names of secrets, and the passwords of its URLs.</summary>
    public static IEnumerable<(string Name, string Value)> Suspects(string text) => Assignment().Matches(text)
        .Select(match => (Name: match.Groups[1].Value, Value: match.Groups[2].Value.Trim().Trim('"', '\'')))
        .Where(variable => Matches(Encoding.Latin1.GetBytes(variable.Name)))
        .Concat(UrlWithPassword().Matches(text).Select(match => ("password", match.Groups[1].Value)));

    [GeneratedRegex(@"^(?:export )?([A-Z_][A-Z0-9_]*)=([^\s$].{0,4095})", RegexOptions.Multiline)]
    private static partial Regex Assignment();

    [GeneratedRegex(@"://[\w.%-]+:([^\s/@$<{]{1,256})@")]
    private static partial Regex UrlWithPassword();
}
