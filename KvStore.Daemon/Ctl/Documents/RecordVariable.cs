using System.Text;
using System.Text.Unicode;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Output;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>A record as an environment variable, whose name is its key without a prefix. No error shows a value, which may be a password.</summary>
internal static class RecordVariable
{
    /// <returns>Null for an empty record whose key is the prefix itself, which is how Consul stores a folder.</returns>
    /// <exception cref="KvException">No variable can have its name or its value.</exception>
    public static string? NameOf(in ScanRecord record, byte[] prefix)
    {
        var name = Encoding.UTF8.GetString(record.Key.Span[prefix.Length..]);
        if (name.Length == 0 && record.Value.IsEmpty) return null;
        if (!EnvironmentSyntax.IsName(name))
        {
            var advice = name.StartsWith('/') && prefix is not [.., (byte)'/'] ? "end the prefix with /" : "rename or delete the key, or use another prefix";
            throw Refusal(record, "what follows the prefix is no variable name, which has ASCII letters, digits and _, and no digit first", advice);
        }

        return record.Value.Span.Contains((byte)0)
            ? throw Refusal(record, "its value has a NUL byte, which no variable can hold", "store it as base64")
            : name;
    }

    /// <summary>Returns the statement of an environment file, or nothing where <see cref="NameOf"/> gives null.</summary>
    /// <exception cref="KvException">As for <see cref="NameOf"/>, or systemd would refuse the whole file because of this value.</exception>
    public static string Statement(in ScanRecord record, byte[] prefix)
    {
        if (NameOf(record, prefix) is not { } name) return "";
        var value = Encoding.UTF8.GetString(record.Value.Span);
        return Utf8.IsValid(record.Value.Span) && !value.EnumerateRunes().Any(IsNoncharacter)
            ? EnvironmentSyntax.Format(name, value)
            : throw Refusal(record, "its value is not UTF-8 text, which an environment file needs", "export it as JSON, or store it as base64");
    }

    public static KvException Refusal(in ScanRecord record, string reason, string advice) =>
        new(KvError.InvalidRequest, $"key '{CommandLine.Shortened(KeyText.Display(record.Key.Span))}': {reason}") { Advice = advice };

    private static bool IsNoncharacter(Rune rune) => rune.Value is >= 0xFDD0 and <= 0xFDEF || (rune.Value & 0xFFFE) == 0xFFFE;
}
