using System.CommandLine;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The option --key-base64, and the keys and prefixes that it applies to.</summary>
internal sealed class KeyEncoding : Option<bool>
{
    /// <param name="subject">The start of its help, such as `KEY is`.</param>
    public KeyEncoding(string subject) : base("--key-base64") => Description = $"{subject} base64-encoded";

    /// <inheritdoc cref="ValueSource.Key"/>
    public byte[] Key(ParseResult parse, string word) => ValueSource.Key(word, parse.GetValue(this));

    public byte[] Key(ParseResult parse, Argument<string> key) => Key(parse, parse.GetRequiredValue(key));

    /// <summary>Returns a prefix or a bound of a range. One that is not given is empty.</summary>
    public byte[] Prefix(ParseResult parse, string? word) => ValueSource.Text(word ?? "", parse.GetValue(this));
}
