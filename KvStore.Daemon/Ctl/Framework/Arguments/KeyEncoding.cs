using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The option --key-base64, and the keys and prefixes that it applies to.</summary>
internal sealed class KeyEncoding : Option<bool>
{
    /// <param name="subject">The start of its help, such as `KEY is`.</param>
    public KeyEncoding(string subject) : base("--key-base64") => Description = $"{subject} base64-encoded";

    /// <summary>Spells a key or a prefix for a command that the user pastes into sh, zsh or fish.</summary>
    public static string ForShell(ReadOnlySpan<byte> key)
    {
        var text = KeyText.Display(key);
        if (text.Length > 0 && text.All(char.IsAsciiLetterOrDigit)) return text;

        // fish reads escapes even between single quotes. Each unprintable byte has a backslash here, too.
        var isPlain = !text.AsSpan().ContainsAny('\'', '\\') && text is not (['-', ..] or [.., '*']);
        return isPlain ? $"'{text}'" : $"{Convert.ToBase64String(key)} --key-base64";
    }

    /// <inheritdoc cref="ValueSource.Key"/>
    public byte[] Key(ParseResult parse, string word) => ValueSource.Key(word, parse.GetValue(this));

    public byte[] Key(ParseResult parse, Argument<string> key) => Key(parse, parse.GetRequiredValue(key));

    /// <summary>Reads the words of a command that takes either. A prefix may be empty.</summary>
    /// <exception cref="UsageException">Both or neither are given, or the prefix ends with a wildcard.</exception>
    public (byte[] Name, bool IsKey) KeyOrPrefix(ParseResult parse, Argument<string?> key, Option<string?> prefix)
    {
        var (keyWord, prefixWord) = (parse.GetValue(key), parse.GetValue(prefix));
        if (keyWord is not null && prefixWord is not null) throw new UsageException("give either KEY or --prefix, not both");
        if (keyWord is not null) return (Key(parse, keyWord), true);
        var name = Prefix(parse, prefixWord ?? throw new UsageException("give either KEY or --prefix"));
        if (!parse.GetValue(this)) KeyPrefix.RefuseWildcard(name);
        return (name, false);
    }

    /// <summary>Returns a prefix or a bound of a range. One that is not given is empty.</summary>
    public byte[] Prefix(ParseResult parse, string? word) => ValueSource.Text(word ?? "", parse.GetValue(this));
}
