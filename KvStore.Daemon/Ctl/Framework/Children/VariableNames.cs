using System.CommandLine;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>Names the records of one prefix as variables. No error shows a value, which may be a password.</summary>
/// <param name="maps">The value of <see cref="MapOption"/>.</param>
internal sealed class VariableNames(byte[] prefix, bool maps)
{
    private readonly Dictionary<string, string> _unmapped = [];

    /// <summary>Whether the values get decrypted, so that the key NAME.age stands for NAME.</summary>
    public bool Decrypts { get; init; }

    private static ReadOnlySpan<byte> AgeSuffix => ".age"u8;

    public static Option<bool> MapOption() => Symbols.Flag(
        "--map-names", "write variable names in upper case, with _ for punctuation: db-host becomes DB_HOST");

    /// <summary>Consul stores a folder as an empty record.</summary>
    public static bool IsFolder(in ScanRecord record, byte[] prefix) =>
        record.Value.IsEmpty && record.Key.Span[prefix.Length..] is [] or [.., (byte)'/'];

    public static KvException Refusal(in ScanRecord record, string reason, string advice) =>
        new(KvError.InvalidRequest, $"key '{EscapedText.Shortened(KeyText.Display(record.Key.Span))}': {reason}")
        {
            Advice = advice,
        };

    /// <exception cref="KvException">No variable can have the value of the record.</exception>
    public static void CheckValue(in ScanRecord record)
    {
        if (!record.Value.Span.Contains((byte)0)) return;
        var advice = AgeIdentity.IsEncrypted(record.Value.Span)
            ? $"it is encrypted: give {AgeIdentity.OptionName} to 'kvctl exec', or encrypt it with 'age --armor'"
            : "store it as base64";
        throw Refusal(record, "its value has a NUL byte, which no variable can hold", advice);
    }

    /// <returns>Its name, or null for a folder.</returns>
    /// <exception cref="KvException">No variable can have its name or its value, or the name is taken.</exception>
    public string? Add(in ScanRecord record)
    {
        var name = AddName(record);
        CheckValue(record);
        return name;
    }

    /// <summary>As <see cref="Add"/>, but accepts any value.</summary>
    public string? AddName(in ScanRecord record)
    {
        if (IsFolder(record, prefix)) return null;
        var rest = Encoding.UTF8.GetString(record.Key.Span[prefix.Length..]);
        var name = maps ? Mapped(rest) : StemOf(record) ?? rest;
        var lacksSlash = rest.StartsWith('/') && prefix is not [.., (byte)'/'];
        if (lacksSlash || !EnvironmentSyntax.IsName(name))
        {
            const string Reason = "what follows the prefix is no variable name, "
                + "which has ASCII letters, digits and _, and no digit first";
            var advice = lacksSlash ? "end the prefix with /"
                : !Decrypts && IsAgeFile(record) ? $"give {AgeIdentity.OptionName} to 'kvctl exec', or rename the key"
                : EnvironmentSyntax.IsName(Mapped(rest)) ? $"give --map-names to call it {Mapped(rest)}, or rename it"
                : "rename or delete the key, or use another prefix";
            throw Refusal(record, Reason, advice);
        }

        if ((maps || Decrypts) && !_unmapped.TryAdd(name, rest))
            throw Refusal(record, $"it would be {name}, and so would '{_unmapped[name]}'", "delete one of the keys");
        return name;
    }

    /// <summary>
    /// With --map-names, the key NAME.age becomes NAME_AGE. This returns NAME as its second name, or null if another
    /// key has that name.
    /// </summary>
    public string? SecondNameOf(in ScanRecord record) =>
        maps && StemOf(record) is { Length: > 0 } stem && !_unmapped.ContainsKey(Mapped(stem)) ? Mapped(stem) : null;

    private bool IsAgeFile(in ScanRecord record) =>
        record.Key.Span[prefix.Length..].EndsWith(AgeSuffix) && AgeIdentity.IsEncrypted(record.Value.Span);

    private string? StemOf(in ScanRecord record) =>
        Decrypts && IsAgeFile(record) ? Encoding.UTF8.GetString(record.Key.Span[prefix.Length..^AgeSuffix.Length]) : null;

    private static string Mapped(string name) => string.Concat(name.Select(letter =>
        char.IsAsciiLetterOrDigit(letter) ? char.ToUpperInvariant(letter)
        : letter is >= ' ' and <= '~' ? '_' : letter));
}
