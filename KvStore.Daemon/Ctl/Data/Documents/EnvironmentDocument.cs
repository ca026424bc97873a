using System.Text;
using System.Text.Unicode;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Documents;

/// <summary>Records as an environment file, which systemd, sh and `import --format env` read exactly.</summary>
internal sealed class EnvironmentDocument(VariableNames names)
{
    private readonly StringBuilder _text = new();

    /// <summary>The variables that have no spelling on which sh and all dotenv libraries agree.</summary>
    public List<string> Unportable { get; } = [];

    /// <summary>Prefers single quotes, because readers disagree about backslashes between double ones.</summary>
    public static string Statement(string name, string value)
    {
        if (value.EnumerateRunes().All(NeedsNoQuotes)) return $"{name}={value}\n";
        if (!value.Contains('\'')) return $"{name}='{value}'\n";
        var text = new StringBuilder($"{name}=\"");
        foreach (var letter in value)
            text.Append(EnvironmentSyntax.Escaped.Contains(letter) ? "\\" : "").Append(letter);
        return text.Append("\"\n").ToString();
    }

    /// <exception cref="KvException">It can be no variable, or systemd would refuse the file because of it.</exception>
    public void Add(in ScanRecord record)
    {
        if (names.Add(record) is not { } name) return;
        var value = Encoding.UTF8.GetString(record.Value.Span);
        if (!Utf8.IsValid(record.Value.Span) || value.EnumerateRunes().Any(IsNoncharacter))
        {
            throw VariableNames.Refusal(
                record, "its value is not UTF-8 text, which an environment file needs",
                "export it as JSON, or store it as base64");
        }

        if (IsUnportable(value)) Unportable.Add(name);
        if (_text.Append(Statement(name, value)).Length <= Limits.ValueBytes) return;
        throw VariableNames.Refusal(
            record, $"with it, the file has more than {Limits.ValueBytes >> 20} MiB", "export these records as JSON");
    }

    public string Text() => _text.ToString();

    private static bool NeedsNoQuotes(Rune rune) => rune.IsAscii
        ? Rune.IsLetterOrDigit(rune) || "_-.,:/@%+=".Contains((char)rune.Value)
        : !Rune.IsWhiteSpace(rune) && !Rune.IsControl(rune) && !Rune.IsPunctuation(rune);

    /// <summary>python-dotenv decodes ${NAME}, \\ and \' even between single quotes. No library keeps a CR.</summary>
    private static bool IsUnportable(string value) =>
        value.Contains('\r') || value.EndsWith('\\')
        || value.Contains("${", StringComparison.Ordinal) || value.Contains(@"\\", StringComparison.Ordinal)
        || (value.Contains('\'') && value.Any(EnvironmentSyntax.Escaped.Contains));

    private static bool IsNoncharacter(Rune rune) =>
        rune.Value is >= 0xFDD0 and <= 0xFDEF || (rune.Value & 0xFFFE) == 0xFFFE;
}
