using System.Globalization;
using KvStore.Core.Health;

namespace KvStore.Daemon.Reporting;

/// <summary>Formats numbers and paragraphs for the terminal.</summary>
internal static class HumanText
{
    /// <summary>The width of the narrowest terminal that text is made for.</summary>
    public const int Columns = 80;

    /// <inheritdoc cref="Spoken.Bytes"/>
    public static string Bytes(ulong bytes) => Spoken.Bytes(bytes);

    /// <summary>A share of one as per cent with one decimal: `33.3%`.</summary>
    public static string Percent(double share) => Invariant($"{share * 100:F1}%");

    /// <summary>A number with a comma between thousands.</summary>
    public static string Count(long number) => number.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>A paragraph in lines that fit a terminal. Ends with a line feed.</summary>
    public static string Wrap(string paragraph) => string.Join('\n', Lines(paragraph, Columns)) + '\n';

    /// <summary>
    /// Breaks a paragraph between words into lines of at most the given width; a longer word has a line of its own. A command in quotation marks is one
    /// word, so that it can be copied.
    /// </summary>
    public static IEnumerable<string> Lines(string paragraph, int columns)
    {
        var line = "";
        foreach (var word in Words(paragraph))
        {
            if (line.Length > 0 && line.Length + 1 + word.Length > columns)
            {
                yield return line;
                line = word;
            }
            else
            {
                line = line.Length == 0 ? word : $"{line} {word}";
            }
        }

        yield return line;
    }

    /// <summary>A clause as the start of a sentence.</summary>
    public static string Capital(string clause) => char.ToUpperInvariant(clause[0]) + clause[1..];

    public static string Invariant(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private static IEnumerable<string> Words(string paragraph)
    {
        var command = "";
        foreach (var word in paragraph.Split(' '))
        {
            command = command.Length == 0 ? word : $"{command} {word}";
            var isCommand = command.StartsWith("'kvctl", StringComparison.Ordinal) || command.StartsWith("'sudo", StringComparison.Ordinal);
            if (isCommand && !command.AsSpan(1).Contains('\'')) continue;
            yield return command;
            command = "";
        }

        if (command.Length > 0) yield return command;
    }
}
