using System.Text.RegularExpressions;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Systemd;

/// <summary>A page of docs/how-to. A fenced block is a file if its first comment is the file's name, so the tests run what the reader copies.</summary>
internal sealed partial class HowTo(string page)
{
    private readonly string _text = File.ReadAllText(Path.Combine(SourceFiles.Root, "docs", "how-to", page));

    /// <param name="name">The name of a unit, or the path of another file.</param>
    public string this[string name] => Block().Matches(_text).SingleOrDefault(block => block.Groups["name"].Value == name)?.Groups["file"].Value
        ?? throw new InvalidOperationException($"{page} has no block that begins with '# {name}'");

    /// <summary>Returns a unit for a program that serves no HTTP, so its check always succeeds.</summary>
    public string Unchecked(string unit) => Check().Replace(this[unit], "--check true");

    /// <summary>Returns the script of secure.md that saves the CA and a token, changed to the token that this page names.</summary>
    public string Credentials()
    {
        var token = Token().Matches(_text).Single();
        return new HowTo("secure.md")["credentials.sh"]
            .Replace("shop.token", $"{token.Groups["name"].Value}.token")
            .Replace("token create shop --prefix {shop}/", token.Groups["command"].Value);
    }

    [GeneratedRegex("--check '[^']*'")]
    private static partial Regex Check();

    [GeneratedRegex(@"#save-the-ca-and-a-token\), with `(?<command>token create (?<name>\S+)[^`]*)`")]
    private static partial Regex Token();

    [GeneratedRegex(@"^```\w+\n(?<file>(#![^\n]*\n)?(#|//) (?<name>\S+)\n.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();
}
