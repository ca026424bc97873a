using System.Text;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Shared.Plans;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Recognises the files of a directory that are probably not meant to be stored as they are.</summary>
internal static class FileDoubts
{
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
        if (HasConflict(content.Span)) return "has the markers of a merge conflict: resolve it";
        if (AgeIdentity.IsEncrypted(content.Span))
            return IsTruncatedArmor(content.Span) ? "is a truncated file of age: encrypt the value again" : null;
        if (content.Span.StartsWith("version https://git-lfs.github.com/spec/"u8))
            return "is a pointer of Git LFS, not the file itself: run 'git lfs pull'";
        if (HasSecretName(name)) return $"looks like local secrets: encrypt it with age, or {LeaveOut}";
        if (SecretKeys.HasPrivateKey(content.Span)) return $"contains a private key: encrypt it with age, or {LeaveOut}";
        if (HasPassword(name, content.Span)) return $"looks like a plain secret: encrypt it with age, or {LeaveOut}";
        if (trims && content.Span is [0xFF, 0xFE, _, 0, ..] or [0xFE, 0xFF, 0, ..])
            return "is UTF-16, and is not trimmed: save it as UTF-8";
        if (!name.EndsWith(".json", StringComparison.OrdinalIgnoreCase)) return null;
        return JsonSyntax.BrokenLineOf(content) is { } line ? $"is not JSON: correct the error in line {line}" : null;
    }

    private static bool HasSecretName(string name) =>
        s_secrets.Match(name, isDirectory: false) && !s_templates.Match(name, isDirectory: false);

    /// <summary>A certificate is public, although its name ends like that of a key.</summary>
    private static bool HasPassword(string name, ReadOnlySpan<byte> content) =>
        !content.IsEmpty && !content.StartsWith("-----BEGIN "u8) && !s_templates.Match(name, isDirectory: false)
        && (SecretKeys.Matches(Encoding.UTF8.GetBytes(name)) || SecretKeys.AreIn(content));

    private static bool IsTruncatedArmor(ReadOnlySpan<byte> content) =>
        !content.StartsWith("age-encryption.org/"u8) && content.IndexOf("-----END AGE ENCRYPTED FILE-----"u8) < 0;

    private static bool HasConflict(ReadOnlySpan<byte> content) =>
        (content.StartsWith("<<<<<<< "u8) || content.IndexOf("\n<<<<<<< "u8) >= 0) && content.IndexOf("\n>>>>>>> "u8) >= 0;
}
