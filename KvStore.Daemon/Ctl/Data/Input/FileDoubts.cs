using System.Text;
using System.Text.RegularExpressions;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Shared.Plans;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Recognises the files of a directory that are probably not meant to be stored as they are.</summary>
internal static partial class FileDoubts
{
    private const int SearchedBytes = 64 << 10;
    private const string LeaveOut = "leave it out with --exclude or --tracked";

    private static readonly PathPatterns s_leftovers = new(
    [
        "*~", ".*.sw[a-p]", "*.swp", "*.kate-swp", "#*#", ".#*", "*.bak", "*.orig", "*.rej", "*.save", "*.tmp",
        ".DS_Store", "Thumbs.db", ".idea/", ".vscode/",
    ]);

    private static readonly PathPatterns s_secrets = new(
    [
        ".env", ".env.*", ".envrc", "*.env.local", "*.local.env", "*.local.json", "*.local.toml", "*.local.y*ml",
        ".git-credentials", ".netrc", ".npmrc", ".pgpass", ".pypirc", ".aws/", ".ssh/", "*.p12", "*.pfx",
    ]);

    private static readonly PathPatterns s_templates =
        new([".env.example", ".env.sample", ".env.template", ".env.dist"]);

    /// <param name="name">The relative path of the file.</param>
    /// <param name="trims">The value of --trim.</param>
    /// <returns>The end of a sentence about the file, which shows none of its content. Null without a doubt.</returns>
    public static string? Of(string name, ReadOnlyMemory<byte> content, bool trims)
    {
        if (s_leftovers.Match(name, isDirectory: false)) return $"looks like an editor's leftover: {LeaveOut}";
        if (AgeIdentity.IsEncrypted(content.Span)) return null;
        if (content.Span.StartsWith("version https://git-lfs.github.com/spec/"u8))
            return "is a pointer of Git LFS, not the file itself: run 'git lfs pull'";
        if (HasSecretName(name)) return $"looks like local secrets: encrypt it with age, or {LeaveOut}";
        if (HasPrivateKey(content.Span)) return $"contains a private key: encrypt it with age, or {LeaveOut}";
        if (HasPassword(name, content.Span)) return $"looks like a plain secret: encrypt it with age, or {LeaveOut}";
        if (trims && content.Span is [0xFF, 0xFE, _, 0, ..] or [0xFE, 0xFF, 0, ..])
            return "is UTF-16, and is not trimmed: save it as UTF-8";
        if (!name.EndsWith(".json", StringComparison.OrdinalIgnoreCase)) return null;
        return JsonSyntax.BrokenLineOf(content) is { } line ? $"is not JSON: correct the error in line {line}" : null;
    }

    private static bool HasSecretName(string name) =>
        s_secrets.Match(name, isDirectory: false) && !s_templates.Match(name, isDirectory: false);

    /// <summary>Looks for the name of a secret, also among the variables of a file, and for a URL with a password.</summary>
    private static bool HasPassword(string name, ReadOnlySpan<byte> content)
    {
        if (content.IsEmpty || s_templates.Match(name, isDirectory: false)) return false;
        var text = Encoding.Latin1.GetString(content[..Math.Min(content.Length, SearchedBytes)]);
        if (text.StartsWith("-----BEGIN ", StringComparison.Ordinal)) return false;
        var variables = name.EndsWith(".env", StringComparison.Ordinal)
            ? Assignment().Matches(text).Select(match => match.Groups[1].Value) : [];
        return variables.Append(name).Any(one => SecretKeys.Matches(Encoding.UTF8.GetBytes(one)))
            || UrlWithPassword().IsMatch(text);
    }

    [GeneratedRegex(@"^(?:export )?(\w+)=\S", RegexOptions.Multiline)]
    private static partial Regex Assignment();

    [GeneratedRegex(@"://[\w.%-]+:[^\s/@$<{]{1,256}@")]
    private static partial Regex UrlWithPassword();

    private static bool HasPrivateKey(ReadOnlySpan<byte> content) =>
        content.IndexOf("PRIVATE KEY-----"u8) >= 0 || content.IndexOf("AGE-SECRET-KEY-1"u8) >= 0;
}
