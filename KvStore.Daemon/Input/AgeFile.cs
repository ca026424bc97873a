using System.Buffers.Text;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>A file that age has encrypted, as editors and shells leave it. age itself reads only exact armor.</summary>
/// <param name="Binary">The file in age's binary format. Empty if it is damaged.</param>
/// <param name="Damage">Why no identity can decrypt it, as the end of a sentence about it. Null if it looks whole.</param>
internal sealed partial record AgeFile(ReadOnlyMemory<byte> Binary, string? Damage = null)
{
    private const string Begin = "-----BEGIN AGE ENCRYPTED FILE-----";
    private const string End = "-----END AGE ENCRYPTED FILE-----";

    /// <summary>The header's last line with its MAC, the nonce, and the tag of an empty chunk.</summary>
    private const int ShortestEnd = 49 + 16 + 16;

    private static readonly AgeFile s_truncated = new(default, "is a truncated file of age");
    private static readonly AgeFile s_altered = new(default, "is a damaged file of age");
    private static readonly AgeFile s_surrounded = new(default, "has other text beside the armor of age");

    /// <summary>Whether it is encrypted with a passphrase, and so for no identity.</summary>
    public bool HasPassphrase => Binary.Span.StartsWith("age-encryption.org/v1\n-> scrypt "u8);

    private static ReadOnlySpan<byte> Version => "age-encryption.org/v1\n"u8;

    /// <returns>Null for any other value, also for a document that has armor in one of its fields.</returns>
    public static AgeFile? Of(ReadOnlySpan<byte> value)
    {
        if (value.StartsWith(Version)) return OfBinary(value.ToArray());
        var text = TextFile.Searchable(value).Trim();
        if (ConvertedBinary().IsMatch(text)) return s_altered;
        if (text is ['"', .., '"'] or ['\'', .., '\'']) text = text[1..^1].Trim();
        if (text.StartsWith(Begin, StringComparison.Ordinal)) return OfArmor(text[Begin.Length..]);
        var endsWithArmor = text.EndsWith(End, StringComparison.Ordinal)
            && text.Contains($"\n{Begin}", StringComparison.Ordinal);
        return endsWithArmor ? s_surrounded : null;
    }

    private static AgeFile OfArmor(string text)
    {
        if (text.Split(End, 2) is not [var body, var rest]) return s_truncated;
        if (Spacing().Replace(rest, "").Length > 0) return s_surrounded;
        var base64 = Spacing().Replace(body, "");
        return Base64.IsValid(base64) ? OfBinary(Convert.FromBase64String(base64)) : s_altered;
    }

    private static AgeFile OfBinary(byte[] file)
    {
        if (!file.AsSpan().StartsWith(Version)) return s_altered;
        var headerEnd = file.AsSpan().IndexOf("\n--- "u8);
        if (headerEnd < 0 || file.Length - headerEnd < ShortestEnd) return s_truncated;
        return Ascii.IsValid(file.AsSpan(0, headerEnd)) ? new AgeFile(file) : s_altered;
    }

    /// <summary>The binary format after a tool has treated it as text, as PowerShell and git's autocrlf do.</summary>
    [GeneratedRegex(@"^age-encryption\.org/v1\s+-> ")]
    private static partial Regex ConvertedBinary();

    /// <summary>JSON and environment files spell a line break with a backslash.</summary>
    [GeneratedRegex(@"\s+|\\[rn]")]
    private static partial Regex Spacing();
}
