namespace KvStore.Daemon.Config;

/// <summary>Why the author of a statement may have meant another value than the one that was read.</summary>
[Flags]
internal enum EnvironmentDoubts
{
    None = 0,
    OpenQuote = 1 << 0,
    TextAfterQuote = 1 << 1,
    WindowsPath = 1 << 2,
    LongExpansion = 1 << 3,
    LostBackslash = 1 << 4,
    Continuation = 1 << 5,
    Escape = 1 << 6,
    KeptBackslash = 1 << 7,
    Reference = 1 << 8,
    ShellSyntax = 1 << 9,
    SecondStatement = 1 << 10,
    Comment = 1 << 11,
    KeptHash = 1 << 12,
    TypographicQuote = 1 << 13,

    /// <summary>With these, the value is almost certainly wrong.</summary>
    Faults = OpenQuote | TextAfterQuote | WindowsPath | LongExpansion,
}

/// <summary>The cause and the remedy of each doubt. No text shows a value, which may be a password.</summary>
internal static class EnvironmentDoubtTexts
{
    private const string Quote = "put the value in single quotes";

    public static IEnumerable<string> Texts(this EnvironmentDoubts doubts, EnvironmentDialect dialect)
    {
        for (var bit = 1; bit <= (int)doubts; bit <<= 1)
            if (doubts.HasFlag((EnvironmentDoubts)bit)) yield return TextOf((EnvironmentDoubts)bit, dialect);
    }

    private static string TextOf(EnvironmentDoubts doubt, EnvironmentDialect dialect) => doubt switch
    {
        EnvironmentDoubts.OpenQuote => "a quote is never closed",
        EnvironmentDoubts.TextAfterQuote =>
            "text follows the closing quote. Put all in double quotes, and write \\\" for one inside",
        EnvironmentDoubts.LongExpansion => "the references of the file insert more than 1 MiB. Write the values out",
        EnvironmentDoubts.WindowsPath or EnvironmentDoubts.LostBackslash =>
            $"systemd drops a backslash outside quotes. To keep it, {Quote}, or use --format dotenv",
        EnvironmentDoubts.Continuation =>
            $"a last backslash is dropped, and joins the next line. To keep both, {Quote}, or use --format dotenv",
        EnvironmentDoubts.Escape => $"\\n, \\r and \\t stay text. Use --format dotenv to decode them, or {Quote}",
        EnvironmentDoubts.KeptBackslash =>
            $"the backslash before $, ` or a line end is kept. Use --format env to drop it, or {Quote}",
        EnvironmentDoubts.Reference when dialect == EnvironmentDialect.Dotenv =>
            $"a reference stays text. Write it as ${{NAME}} and set NAME in an earlier line, or {Quote}",
        EnvironmentDoubts.Reference => $"a reference stays text. Use --format dotenv to expand ${{NAME}}, or {Quote}",
        EnvironmentDoubts.ShellSyntax =>
            $"$(...), `...`, $'...' and ~ stay text, also with --format dotenv. Write their result, or {Quote}",
        EnvironmentDoubts.SecondStatement => "a ; or a further assignment is part of the value, also with "
            + $"--format dotenv. Write one NAME=VALUE in each line, or {Quote}",
        EnvironmentDoubts.Comment =>
            $"the text from # on is dropped as a comment. Put a blank on each side of #, or {Quote}",
        EnvironmentDoubts.KeptHash => $"# is part of the value. Put a blank before a comment, or {Quote}",
        EnvironmentDoubts.TypographicQuote => "typographic quotes are part of the value. Use ' or \"",
        _ => throw new ArgumentOutOfRangeException(nameof(doubt)),
    };
}
