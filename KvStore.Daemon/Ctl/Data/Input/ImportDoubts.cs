using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The signs that an input is incomplete, or that its keys would get other names than were meant.</summary>
internal static class ImportDoubts
{
    public static Doubt Empty { get; } = new(
        "the input is empty, as the output of a failed command is", "Check the command that made it", "accept it");

    public static Doubt PartialEtcd { get; } = new(
        "etcd has more keys than the input holds (\"more\": true)", "Export them again without --limit",
        "import this part");

    public static Doubt KeysOnly { get; } = new(
        "no key of etcd has a value",
        "Export them again without --keys-only, give --allow-empty if all values are empty",
        "write only the keys that do not exist yet");

    /// <summary>A fault that follows good records.</summary>
    public static Doubt Broken(FormatException fault) =>
        new(fault.Message, "Correct the input", "import the records before that line");

    /// <param name="prefix">Null without --prefix.</param>
    public static Doubt? OfPrefix(byte[]? prefix) => prefix is []
        ? new Doubt("--prefix is empty", "Check its variable, leave it out", "keep the keys as they are in the input")
        : KeyPrefix.EmptyPartOf(prefix);

    /// <summary>Returns the doubt about a key in which the prefix runs into the name, as in envPORT, or null.</summary>
    public static Doubt? OfKey(byte[] prefix, ReadOnlySpan<byte> key) =>
        KeyPrefix.EndsWithinName(prefix) && KeyPrefix.IsInName(key[prefix.Length])
        && !EtcdKeys.Prefix.SequenceEqual(prefix)
            ? new Doubt(
                $"the prefix ends within a name, so the keys look like {JsonFields.Named(key)}",
                $"End it with a separator, as in '{KeyText.Display(prefix)}/'", "write such keys")
            : null;
}
