using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Secrets;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Recognises the files and variables of a source that are probably not meant to be stored as they are.</summary>
internal static class FileDoubts
{
    private const string LeaveOut = "leave it out with --exclude or --tracked";
    private const string Protect = $"encrypt it with age, or {LeaveOut}";

    /// <summary>How much of a file is searched for settings with secrets.</summary>
    private const int SearchedBytes = 1 << 20;

    /// <summary>A longer value is no placeholder, and no single secret.</summary>
    private const int LongestSetting = 4096;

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

    /// <summary>
    /// Documents, samples and translations. What looks like a secret in them is an example or a label.
    /// </summary>
    private static readonly PathPatterns s_texts = new(
    [
        "*.md", "*.rst", "*.adoc", "README*", "*.example", "*.example.*", "*.sample", "*.sample.*", "*.dist",
        "locale/", "locales/", "i18n/", "translations/",
    ]);

    /// <summary>The reader of such a key expects ciphertext, and decrypts it itself.</summary>
    private static readonly PathPatterns s_declaredCiphertext =
        new(["*.age", "*.asc", "*.gpg", "*.pgp", "*.enc", "*.enc.*", "*.sops", "*.sops.*", "*.vault"]);

    /// <param name="name">The relative path of the file.</param>
    /// <param name="trims">The value of --trim.</param>
    /// <returns>The end of a sentence about the file, which shows none of its content. Null without a doubt.</returns>
    public static string? Of(string name, ReadOnlyMemory<byte> content, bool trims, Scrutiny scrutiny = Scrutiny.Strict)
    {
        var (mayBeStray, isStrict) = (scrutiny >= Scrutiny.Untracked, scrutiny == Scrutiny.Strict);
        if (mayBeStray && s_leftovers.Match(name, isDirectory: false))
            return $"looks like an editor's leftover: {LeaveOut}";
        if (HasConflict(content.Span)) return "has the markers of a merge conflict: resolve it";
        if (AgeFile.Of(content.Span) is { } age) return OfAge(name, age);
        if (ForeignCiphertext.Of(content.Span) is { } foreign)
            return IsMeant(name, foreign, isStrict) ? null : foreign.Doubt;
        if (content.Span.StartsWith("version https://git-lfs.github.com/spec/"u8))
            return "is a pointer of Git LFS, not the file itself: run 'git lfs pull'";
        if (mayBeStray && HasSecretName(name)) return $"looks like local secrets: {Protect}";
        if (mayBeStray && SecretKeys.HasPrivateKey(content.Span)) return $"contains a private key: {Protect}";
        if (isStrict && HasPassword(name, content.Span)) return $"looks like a plain secret: {Protect}";
        if (trims && TextFile.WideEncodingOf(content.Span) is not null)
            return "is UTF-16 or UTF-32, and is not trimmed: save it as UTF-8";
        if (!name.EndsWith(".json", StringComparison.OrdinalIgnoreCase)) return null;
        return JsonCheck.BrokenLineOf(content, isLenient: !isStrict) is { } line
            ? $"is not JSON: correct the error in line {line}"
            : null;
    }

    /// <summary>As <see cref="Of"/>, for a variable of an environment file.</summary>
    /// <param name="findsSecrets">If not, only ciphertext that `exec` cannot use is doubtful.</param>
    public static string? OfVariable(string name, ReadOnlySpan<byte> value, bool findsSecrets)
    {
        const string Encrypt = "encrypt the value with 'age --armor', and put the armor between quotes";
        if (AgeFile.Of(value) is { } age) return OfAge(name, age);
        if (ForeignCiphertext.Of(value) is { } foreign) return foreign.Doubt;
        if (!findsSecrets) return null;
        if (SecretKeys.HasPrivateKey(value)) return $"contains a private key: {Encrypt}";
        return IsPlainSecret(name, TextOf(value)) ? $"looks like a plain secret: {Encrypt}" : null;
    }

    /// <summary>Whether the name is that of an environment file with examples.</summary>
    public static bool IsTemplate(string name) => s_templates.Match(name, isDirectory: false);

    private static string? OfAge(string name, AgeFile file)
    {
        if (file.Damage is { } damage) return $"{damage}: encrypt the value again";
        if (!file.HasPassphrase || s_declaredCiphertext.Match(name, isDirectory: false)) return null;
        return "is encrypted with a passphrase, so no identity can decrypt it: encrypt it with 'age -R'";
    }

    /// <summary>
    /// Whether the user seems to store this ciphertext on purpose. That of git-crypt comes from a locked clone by
    /// mistake, and a file that is named like a secret should use age.
    /// </summary>
    private static bool IsMeant(string name, ForeignCiphertext ciphertext, bool isStrict) =>
        ciphertext != ForeignCiphertext.GitCrypt && s_declaredCiphertext.Match(name, isDirectory: false)
        && !(isStrict && SecretKeys.Matches(Encoding.UTF8.GetBytes(name)));

    private static bool HasSecretName(string name) =>
        s_secrets.Match(name, isDirectory: false) && !IsTemplate(name);

    private static bool HasPassword(string path, ReadOnlySpan<byte> content)
    {
        // A certificate is public, although its name ends like that of a key.
        if (content.StartsWith("-----BEGIN "u8) || IsTemplate(path)) return false;
        var (name, text) = (Path.GetFileName(path), TextOf(content));
        if (SecretKeys.Matches(Encoding.UTF8.GetBytes(path)) && !IsLookAlike(name, text)) return true;
        var suspects = SecretKeys.Suspects(text[..Math.Min(text.Length, ValueDiff.MaxBytes)]);
        if (suspects.Any(suspect => !SecretSetting.IsHarmless(suspect.Name, suspect.Value))) return true;
        return !s_texts.Match(path, isDirectory: false) && IsPlainSecret(name, text);
    }

    /// <summary>
    /// Whether a file is empty, or only named like a secret, as PASSWORD_MIN_LENGTH is. A file whose folder suggests
    /// the secret is not excused.
    /// </summary>
    private static bool IsLookAlike(string name, string text) => text.Length == 0
        || (EnvironmentSyntax.IsName(name) && SecretKeys.Matches(Encoding.UTF8.GetBytes(name))
            && IsSetting(text) && SecretSetting.IsHarmless(name, text));

    private static bool IsPlainSecret(string name, string text) =>
        (IsSetting(text) && EnvironmentSyntax.IsName(name) && SecretSetting.IsPlain(name, text))
        || SecretText.HasSecret(text);

    private static bool IsSetting(string text) => text.Length <= LongestSetting && !text.Contains('\n');

    private static string TextOf(ReadOnlySpan<byte> content) =>
        TextFile.Searchable(content[..Math.Min(content.Length, SearchedBytes)]).Trim();

    private static bool HasConflict(ReadOnlySpan<byte> content) =>
        (content.StartsWith("<<<<<<< "u8) || content.IndexOf("\n<<<<<<< "u8) >= 0) && content.IndexOf("\n>>>>>>> "u8) >= 0;
}
