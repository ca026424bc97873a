using System.CommandLine;
using System.Text;
using KvStore.Daemon.Ctl.Framework.Arguments;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Guesses from a key whether its value is a secret. The web page has the same rule in secrets.js.</summary>
internal static class SecretKeys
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
}
