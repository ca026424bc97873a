using System.Text.RegularExpressions;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Hides secrets in errors and log lines, which may repeat what a user has pasted into the wrong place. It goes by
/// their form (docs/reference/command-line.md, "Secrets in messages").
/// </summary>
internal static partial class SecretMask
{
    private const RegexOptions Spaced = RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture;
    private const string Stars = "***";

    /// <summary>A bare secret looks like a hash. So many digits stay, to tell one hash from another.</summary>
    private const int KeptDigits = 4;
    private const int CommitIdDigits = 40;

    public static bool HasSecret(string text) => Hide(text) != text;

    public static string Hide(string text)
    {
        var rest = Credential().Replace(text, "${label}" + Stars);
        return Digits().Replace(rest, run => MayBeSecret(rest, run) ? run.Value[..KeptDigits] + Stars : run.Value);
    }

    private static bool MayBeSecret(string text, Match run)
    {
        var isRandom = run.Value.Any(char.IsAsciiDigit) && run.Value.Any(char.IsAsciiLetter);
        if (!isRandom || run.Length == CommitIdDigits || IdStart().IsMatch(text, run.Index)) return false;
        if (InStoredKey().IsMatch(text, run.Index)) return false;
        return WordStart().IsMatch(text, run.Index) || EndOfPath().IsMatch(text, run.Index);
    }

    /// <summary>What is a secret wherever it stands. The label stays.</summary>
    [GeneratedRegex("""
          (?<label>kvd (:|%3[Aa]) (/|%2[Ff]){1,2} ([\w.-]{0,64} (:|%3[Aa]))?) [0-9a-fA-F]{8,} (?![\w.-]*:)
        | (?<label>kvd-join: \S{1,320}? /) [0-9a-f]{16,}
        | (?<label>AGE-SECRET-KEY-) [0-9A-Z-]{8,}
        | (a3ZkOi8v | a3ZkLWpvaW46) [\w+/=-]+  # "kvd://" and "kvd-join:" in base64
        | (?<![\w+/-] | --cursor\ ) [A-Za-z0-9+/]{43} = (?![\w=])  # 32 bytes in base64
        | (?<label>, \w{0,40}? (secret|pass|key|token|credential|auth|url|header|cookie|connection) \w{0,40} =)
          (\\".*?\\" | ("[^"]*")+ | ('[^']*')+ | [^\s,:]+) (?=: | ,.*:)  # a parameter of an rclone remote
        """, Spaced)]
    private static partial Regex Credential();

    /// <summary>A secret has at least 32 digits, but a paste may have cut it short. A MongoDB id has 24.</summary>
    [GeneratedRegex(@"[0-9a-fA-F]{25,} | [0-9a-fA-F]{12,} (?=\.\.\.)", Spaced)]
    private static partial Regex Digits();

    /// <summary>Behind the words that name an id, or behind the time of an idempotency id.</summary>
    [GeneratedRegex(@"\G (?<= \b(cluster(-id)?|trace|cursor)\s+ | cluster\s\w{32},\snot\s | \b\d{13}: )", Spaced)]
    private static partial Regex IdStart();

    /// <summary>In a command for keys that were written, which must work as printed.</summary>
    [GeneratedRegex("""
        \G (?<= ( kvctl\ (undo|outcome)\ \S+\ --(prefix|key) | use\ "kvctl\ [a-z\ ]+\ --prefix ) \ [^\n]{0,1100} )
        """, Spaced)]
    private static partial Regex InStoredKey();

    /// <summary>Not within a longer name, such as user/HASH. An escape or an option's dash is no name.</summary>
    [GeneratedRegex(@"\G ( (?<![\w/.{}-]) | (?<= \\[xun] | :// | (^|[\s'])--?\w? ) )", Spaced)]
    private static partial Regex WordStart();

    /// <summary>The runtime's errors put the working directory before a file name.</summary>
    [GeneratedRegex("""\G (?<= (^|[\s'"]) \.?/ ([^'"\n]{0,300}/)? ) (?>\w+) (?!/\w)""", Spaced)]
    private static partial Regex EndOfPath();
}
