using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.History;

/// <summary>The words that name a policy: PREFIX, --all or --manual.</summary>
internal sealed class PolicyScope(string prefixHelp)
{
    public Argument<string?> Prefix { get; } = Symbols.OptionalOperand("PREFIX", prefixHelp);

    public Option<bool> All { get; } = Symbols.Flag("--all",
        "instead of PREFIX: the history of all changes of all keys");

    public Option<bool> Manual { get; } =
        Symbols.Flag("--manual",
            "instead of PREFIX: the history of changes made with kvctl or the key browser; new clusters have it");

    public static string NameOf(ReadOnlySpan<byte> prefix, bool isManual) =>
        isManual ? "manual changes" : prefix.IsEmpty ? "all keys" : $"'{KeyText.Display(prefix)}'";

    /// <exception cref="UsageException">Not exactly one of them is given.</exception>
    public (byte[] Prefix, bool IsManual) Read(ParseResult parse)
    {
        var word = parse.GetValue(Prefix);
        bool[] given = [word is not null, parse.GetValue(All), parse.GetValue(Manual)];
        if (given.Count(isGiven => isGiven) != 1) throw new UsageException("give one of PREFIX, --all and --manual");
        if (word == "") throw new UsageException("PREFIX is empty: give the start of the keys, or --all");
        return (RawArguments.ToBytes(word ?? ""), parse.GetValue(Manual));
    }
}
