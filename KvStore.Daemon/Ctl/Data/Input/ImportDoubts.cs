using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The signs that an input is incomplete, or that its keys would get other names than were meant.</summary>
internal static class ImportDoubts
{
    private static readonly string[] s_errorTexts = ["error", "errors", "message", "detail", "errormessage"];

    private static readonly string[] s_errorDetails =
    [
        "code", "status", "statuscode", "status_code", "title", "type", "instance", "ok", "success", "details",
        "documentation_url", "error_description", "error_code", "errortype", "path", "timestamp", "request_id",
        "requestid", "kind", "apiversion", "metadata", "reason",
    ];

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

    /// <summary>Whether a key of the input has begun with the prefix already.</summary>
    public static bool HasTwice(byte[] prefix, ReadOnlySpan<byte> key) =>
        prefix.Length > 0 && key[prefix.Length..].StartsWith(prefix);

    /// <summary>The doubt about an input in which that is so for all keys, as in an export of the prefix.</summary>
    public static Doubt Doubled(byte[] prefix) => new(
        $"all keys of the input begin with '{KeyText.Display(prefix)}' already, so they would get it twice",
        "Leave out --prefix", "write such keys");

    /// <summary>Returns the doubt about the names of a JSON object that a server sends for an error, or null.</summary>
    public static Doubt? OfErrorBody(IEnumerable<string> names)
    {
        var outer = names.Select(name => name.Split('/')[0].ToLowerInvariant()).ToHashSet();
        return outer.Overlaps(s_errorTexts) && outer.IsSubsetOf([.. s_errorTexts, .. s_errorDetails])
            ? new Doubt("the input looks like the error of a server", "Check the command that made it", "store it")
            : null;
    }

    /// <summary>Returns the doubt about a key in which the prefix runs into the name, as in envPORT, or null.</summary>
    public static Doubt? OfKey(byte[] prefix, ReadOnlySpan<byte> key) =>
        KeyPrefix.EndsWithinName(prefix) && KeyPrefix.IsInName(key[prefix.Length])
        && !EtcdKeys.Prefix.SequenceEqual(prefix)
            ? new Doubt(
                $"the prefix ends within a name, so the keys look like {JsonFields.Named(key)}",
                $"End it with a separator, as in '{KeyText.Display(prefix)}/'", "write such keys")
            : null;
}
