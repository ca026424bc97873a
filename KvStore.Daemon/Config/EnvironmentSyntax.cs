using System.Buffers;
using System.Text;

namespace KvStore.Daemon.Config;

/// <summary>A statement of an environment file, which may span several lines.</summary>
/// <param name="Line">The number of its first line.</param>
/// <param name="Name">What stands before the =, which need not be a valid name. The whole line if there is no =.</param>
/// <param name="Value">Null if there is no =.</param>
/// <param name="Doubt">Why its author probably meant another value than systemd reads. Null if there is no reason to think so.</param>
internal sealed record Assignment(int Line, string Name, string? Value, string? Doubt = null);

/// <summary>Reads and writes NAME=VALUE statements as systemd does (systemd.exec(5), EnvironmentFile=). Nothing is expanded.</summary>
internal sealed class EnvironmentSyntax
{
    /// <summary>The characters that a backslash escapes between double quotes. Before any other, the backslash stays.</summary>
    private const string Escaped = "\"\\`$";

    private const string CommentDoubt = "systemd takes # for a part of the value. Move the comment to a line of its own, or put the # inside quotes";

    private static readonly SearchValues<char> s_needNoQuotes =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-.,:/@%+=");

    private readonly string _text;
    private readonly StringBuilder _value = new();
    private int _position;
    private int _line = 1;
    private string? _doubt;

    private EnvironmentSyntax(string text) => _text = text;

    private bool IsAtEnd => _position == _text.Length;

    private bool IsAtLineEnd => IsAtEnd || _text[_position] is '\n' or '\r';

    public static bool IsName(string name) => name is [not (>= '0' and <= '9'), ..] && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '_');

    /// <summary>Returns all statements but comments.</summary>
    public static IEnumerable<Assignment> Parse(string text)
    {
        for (var syntax = new EnvironmentSyntax(text); !syntax.IsAtEnd;)
        {
            if (syntax.Statement() is { } assignment) yield return assignment;
            if (!syntax.IsAtEnd) syntax.Next();
        }
    }

    /// <summary>Returns a statement that systemd, sh and <see cref="Parse"/> all read as this value.</summary>
    public static string Format(string name, string value)
    {
        if (!value.AsSpan().ContainsAnyExcept(s_needNoQuotes)) return $"{name}={value}\n";
        var text = new StringBuilder($"{name}=\"");
        foreach (var letter in value) text.Append(Escaped.Contains(letter) ? "\\" : "").Append(letter);
        return text.Append("\"\n").ToString();
    }

    /// <summary>Stops before the line end. Returns null for a comment or an empty line.</summary>
    private Assignment? Statement()
    {
        SkipBlanks();
        var (line, start) = (_line, _position);
        if (IsAtLineEnd) return null;
        var isComment = _text[start] is '#' or ';';
        while (!IsAtLineEnd && (isComment || _text[_position] != '=')) Next();
        if (isComment) return null;
        var name = _text[start.._position].TrimEnd(' ', '\t');
        if (IsAtLineEnd) return new Assignment(line, name, Value: null);

        Next();
        _value.Clear();
        _doubt = null;
        for (SkipBlanks(); !IsAtLineEnd && _text[_position] is '"' or '\''; SkipBlanks()) AppendQuoted(Next());
        AppendUnquoted();
        return new Assignment(line, name, _value.ToString(), _doubt);
    }

    private void AppendQuoted(char quote)
    {
        while (!IsAtEnd)
        {
            var letter = Next();
            if (letter == quote)
            {
                // Here a shell would keep the blanks or the later quotes, and most readers of .env files would stop.
                if (_text.AsSpan(_position).TrimStart(" \t") is [not ('\n' or '\r') and var following, ..] && _text[_position] is not ('"' or '\''))
                    _doubt ??= following == '#' ? CommentDoubt : "text follows the closing quote. Put all in double quotes, and write \\\" for one inside";
                return;
            }

            if (letter != '\\' || quote == '\'' || IsAtEnd) _value.Append(letter);
            else if (Next() is var next and not '\n') _value.Append(Escaped.Contains(next) ? "" : "\\").Append(next);
        }

        _doubt = $"the quote {quote} is never closed";
    }

    private void AppendUnquoted()
    {
        var withoutBlanks = _value.Length;
        while (!IsAtLineEnd)
        {
            var letter = Next();
            if (letter == '#' && _text[_position - 2] is ' ' or '\t') _doubt ??= CommentDoubt;
            if (letter != '\\') _value.Append(letter);
            else if (!IsAtEnd && Next() is var next and not ('\n' or '\r'))
            {
                if (char.IsLetterOrDigit(next)) _doubt ??= "systemd drops a backslash outside quotes. Put the value in single quotes to keep it";
                _value.Append(next);
            }

            if (letter is not (' ' or '\t')) withoutBlanks = _value.Length;
        }

        _value.Length = withoutBlanks;
    }

    private void SkipBlanks()
    {
        while (!IsAtEnd && _text[_position] is ' ' or '\t') _position++;
    }

    private char Next()
    {
        var letter = _text[_position++];
        if (letter == '\n' || (letter == '\r' && (IsAtEnd || _text[_position] != '\n'))) _line++;
        return letter;
    }
}
