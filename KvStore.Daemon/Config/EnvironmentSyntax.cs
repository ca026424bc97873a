using System.Buffers;
using System.Text;

namespace KvStore.Daemon.Config;

/// <summary>The rules by which an environment file is read.</summary>
internal enum EnvironmentDialect
{
    /// <summary>Exactly those of EnvironmentFile= in systemd.exec(5).</summary>
    Systemd,

    /// <summary>Those of systemd, and also `export`, comments behind values, and the shell's '\''.</summary>
    Env,

    /// <summary>As <see cref="Env"/>, but with the backslashes and references of the dotenv libraries.</summary>
    Dotenv,
}

/// <summary>A statement of an environment file, which may span several lines.</summary>
/// <param name="Line">The number of its first line.</param>
/// <param name="Name">What stands before the =, which need not be a valid name. The whole line without a =.</param>
/// <param name="Value">Null if there is no =.</param>
/// <param name="Doubts">Why its author may have meant another value.</param>
internal sealed record Assignment(int Line, string Name, string? Value, EnvironmentDoubts Doubts);

/// <summary>Reads NAME=VALUE statements. It runs nothing, and never looks at the environment of this process.</summary>
internal sealed class EnvironmentSyntax
{
    /// <summary>The characters that a backslash escapes between double quotes, for systemd and sh.</summary>
    public const string Escaped = "\"\\`$";

    private const string Blanks = " \t";

    /// <summary>Each line can double a value, so the text that references insert has a limit.</summary>
    private const int MaxExpandedLength = 1 << 20;

    private static readonly SearchValues<char> s_nameLetters =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");

    private readonly string _text;
    private readonly EnvironmentDialect _dialect;
    private readonly StringBuilder _value = new();
    private readonly Dictionary<string, string> _earlier = [];
    private int _position;
    private int _line = 1;
    private long _expandedLength;
    private EnvironmentDoubts _doubts;

    private EnvironmentSyntax(string text, EnvironmentDialect dialect) => (_text, _dialect) = (text, dialect);

    private ReadOnlySpan<char> Rest => _text.AsSpan(_position);

    private bool IsAtLineEnd => Rest is [] or ['\n' or '\r', ..];

    private bool IsSystemd => _dialect == EnvironmentDialect.Systemd;

    private bool IsDotenv => _dialect == EnvironmentDialect.Dotenv;

    public static bool IsName(string name) => name.Length > 0 && NameAt(name).Length == name.Length;

    /// <summary>Whether a name is a word before the = and before any comment, in upper or lower case.</summary>
    public static bool Mentions(Assignment statement, string name)
    {
        for (var rest = statement.Name.AsSpan(); rest is [not ('#' or ';'), ..];)
        {
            var word = NameAt(rest);
            if (word.Equals(name, StringComparison.OrdinalIgnoreCase)) return true;
            rest = rest[Math.Max(1, word.Length)..];
        }

        return false;
    }

    /// <summary>Returns all statements but comments.</summary>
    public static IEnumerable<Assignment> Parse(string text, EnvironmentDialect dialect = EnvironmentDialect.Systemd)
    {
        for (var syntax = new EnvironmentSyntax(text, dialect); !syntax.Rest.IsEmpty;)
        {
            if (syntax.Statement() is { } assignment) yield return assignment;
            while (!syntax.IsAtLineEnd) syntax.Next();
            if (!syntax.Rest.IsEmpty) syntax.Next();
        }
    }

    /// <summary>The name with which a text begins. Empty if there is none.</summary>
    private static ReadOnlySpan<char> NameAt(ReadOnlySpan<char> text) => text is [>= '0' and <= '9', ..] ? []
        : text.IndexOfAnyExcept(s_nameLetters) is >= 0 and var end ? text[..end] : text;

    private static bool BeginsAssignment(ReadOnlySpan<char> text) =>
        NameAt(text).Length is > 0 and var length && text[length..].TrimStart(Blanks) is ['=', ..];

    private static bool EndsStatement(ReadOnlySpan<char> text) =>
        text.TrimStart(Blanks) is [] or ['\n' or '\r' or '#', ..];

    private static ReadOnlySpan<char> WithoutExport(ReadOnlySpan<char> text) =>
        text is ['e', 'x', 'p', 'o', 'r', 't', ' ' or '\t', .. var rest] ? rest.TrimStart(Blanks) : text;

    /// <summary>Stops before a comment or the line end. Returns null if the line has nothing else.</summary>
    private Assignment? Statement()
    {
        // Files that were joined have several byte order marks.
        if (!IsSystemd && Rest is ['\ufeff', ..]) Next();
        SkipBlanks();
        var (line, start) = (_line, _position);
        if (IsAtLineEnd || Rest[0] is '#' or ';') return null;
        while (!IsAtLineEnd && Rest[0] != '=') Next();
        var written = _text.AsSpan(start.._position).TrimEnd(Blanks);
        var name = (IsSystemd ? written : WithoutExport(written)).ToString();
        if (IsAtLineEnd) return new Assignment(line, name, Value: null, EnvironmentDoubts.None);

        Next();
        _value.Clear();
        _doubts = EnvironmentDoubts.None;
        AppendValue();
        var value = _value.ToString();
        if (IsDotenv) _earlier[name] = value;
        return new Assignment(line, name, value, _doubts);
    }

    private void AppendValue()
    {
        for (SkipBlanks(); Rest is ['"' or '\'', ..]; SkipBlanks())
        {
            AppendQuoted(Next());
            if (IsSystemd) continue;
            for (; Rest is ['\\', '\'', ..]; _position += 2) _value.Append('\'');
            if (Rest is ['#', not (' ' or '\t'), ..]) _doubts |= EnvironmentDoubts.Comment;
            if (EndsStatement(Rest)) return;
            if (Rest[0] is not ('"' or '\'')) _doubts |= EnvironmentDoubts.TextAfterQuote;
        }

        AppendUnquoted();
    }

    private void AppendQuoted(char quote)
    {
        while (!Rest.IsEmpty)
        {
            var letter = Next();
            if (letter == quote) return;
            if (quote == '\'') AppendLiteral(letter);
            else if (letter == '\\' && !Rest.IsEmpty) AppendQuotedEscape(Next());
            else Append(letter);
        }

        _doubts |= EnvironmentDoubts.OpenQuote;
    }

    /// <summary>python-dotenv writes 'it\'s', and all libraries read 'D:\' with its backslash.</summary>
    private void AppendLiteral(char letter) =>
        _value.Append(IsDotenv && letter == '\\' && Rest is ['\'', ..] && !EndsStatement(Rest[1..]) ? Next() : letter);

    private void AppendQuotedEscape(char letter)
    {
        if (IsDotenv)
        {
            if ("nrt\"'\\".IndexOf(letter) is >= 0 and var place) _value.Append("\n\r\t\"'\\"[place]);
            else _value.Append('\\').Append(letter);
            if (letter is '$' or '`' or '\n') _doubts |= EnvironmentDoubts.KeptBackslash;
            return;
        }

        if (letter is 'n' or 'r' or 't') _doubts |= EnvironmentDoubts.Escape;
        if (letter != '\n') _value.Append(Escaped.Contains(letter) ? "" : "\\").Append(letter);
    }

    private void AppendUnquoted()
    {
        if (Rest is ['~', '/', ..] or ['$', '\'', ..]) _doubts |= EnvironmentDoubts.ShellSyntax;
        if (Rest is [>= '\u2018' and <= '\u201e', ..]) _doubts |= EnvironmentDoubts.TypographicQuote;
        var withoutBlanks = _value.Length;
        var followsBlank = Blanks.Contains(_text[_position - 1]);
        while (!IsAtLineEnd)
        {
            var letter = Next();
            if (letter == '#' && followsBlank && !IsSystemd)
            {
                if (Rest is [not (' ' or '\t'), ..]) _doubts |= EnvironmentDoubts.Comment;
                break;
            }

            _doubts |= DoubtsOfUnquoted(letter);
            if (letter == '\\' && !IsDotenv) AppendUnquotedEscape();
            else if (letter == '\\' && Rest is ['$', ..]) AppendQuotedEscape(Next());
            else Append(letter);
            followsBlank = Blanks.Contains(letter);
            if (!followsBlank) withoutBlanks = _value.Length;
        }

        _value.Length = withoutBlanks;
    }

    /// <summary>Lower case tells a connection string, such as Server=a;Database=b or host=a user=b.</summary>
    private EnvironmentDoubts DoubtsOfUnquoted(char letter) => letter switch
    {
        ';' when EndsStatement(Rest) || NameAt(Rest.TrimStart(Blanks)) is "export" => EnvironmentDoubts.SecondStatement,
        ';' or ' ' or '\t' when BeginsAssignment(Rest) && !NameAt(Rest).ContainsAnyInRange('a', 'z') =>
            EnvironmentDoubts.SecondStatement,
        '#' when IsDotenv => EnvironmentDoubts.KeptHash,
        _ => EnvironmentDoubts.None,
    };

    private void AppendUnquotedEscape()
    {
        if (!IsAtLineEnd)
        {
            _doubts |= char.IsLetterOrDigit(Rest[0]) ? EnvironmentDoubts.WindowsPath : EnvironmentDoubts.LostBackslash;
            _value.Append(Next());
            return;
        }

        if (!Rest.IsEmpty) Next();
        if (EndsStatement(Rest) || BeginsAssignment(WithoutExport(Rest.TrimStart(Blanks))))
            _doubts |= EnvironmentDoubts.Continuation;
    }

    /// <summary>Takes a character that is neither escaped nor in single quotes.</summary>
    private void Append(char letter)
    {
        if (letter == '$' && IsDotenv && TryExpand()) return;
        if (letter == '`' || (letter == '$' && Rest is ['(', ..])) _doubts |= EnvironmentDoubts.ShellSyntax;
        if (letter == '$' && (Rest is ['{', ..] || !NameAt(Rest).IsEmpty)) _doubts |= EnvironmentDoubts.Reference;
        _value.Append(letter);
    }

    /// <summary>Replaces {NAME} or {NAME:-DEFAULT}, if an earlier line or the default gives it a value.</summary>
    private bool TryExpand()
    {
        if (Rest is not ['{', .. var inner] || NameAt(inner) is not { IsEmpty: false } name) return false;
        var end = inner.IndexOfAny("}$\"\r\n");
        if (end < 0 || inner[end] != '}') return false;
        var value = _earlier.GetValueOrDefault(name.ToString());
        value = inner[name.Length..end] switch
        {
            [] => value,
            [':', '-', .. var otherwise] => value is { Length: > 0 } ? value : otherwise.ToString(),
            _ => null,
        };
        if (value is null) return false;
        _position += end + "{}".Length;
        _expandedLength += value.Length;
        if (_expandedLength > MaxExpandedLength) _doubts |= EnvironmentDoubts.LongExpansion;
        else _value.Append(value);
        return true;
    }

    private void SkipBlanks() => _position = _text.Length - Rest.TrimStart(Blanks).Length;

    private char Next()
    {
        var letter = _text[_position++];
        if (letter == '\n' || (letter == '\r' && Rest is not ['\n', ..])) _line++;
        return letter;
    }
}
