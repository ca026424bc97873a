using System.CommandLine;
using System.CommandLine.Completions;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;

namespace KvStore.Daemon.Ctl.Framework.Completion;

/// <summary>One command as a shell completes it.</summary>
/// <param name="Path">Its words after `kvctl`, separated by blanks; empty for kvctl itself.</param>
/// <param name="Operands">The words that may stand as its argument, where they are known.</param>
/// <param name="Asks">
/// What to fetch from the cluster to complete the argument: <see cref="CompletionModel.Nodes"/>, <see cref="CompletionModel.Keys"/> or nothing.
/// </param>
internal sealed record CompletionEntry(
    string Path, string Name, string Description, CompletionEntry[] Children, CompletionOption[] Options, string[] Operands, string Asks)
{
    /// <summary>The command and all below it.</summary>
    public IEnumerable<CompletionEntry> All() => Children.SelectMany(c => c.All()).Prepend(this);
}

/// <summary>One option.</summary>
/// <param name="TakesWord">Whether a word follows it.</param>
/// <param name="Words">The words that may follow, where they are known.</param>
/// <param name="Asks">What to fetch from the cluster to complete the option's value.</param>
/// <param name="Everywhere">Every command takes it.</param>
internal sealed record CompletionOption(string Name, string Description, bool TakesWord, string[] Words, string Asks, bool Everywhere);

/// <summary>Reads the command tree, so that completion can offer neither more nor less than kvctl takes.</summary>
internal static class CompletionModel
{
    public const string Nodes = "nodes";
    public const string Keys = "keys";

    /// <summary>
    /// A shell function that queries the cluster: `_kvctl_ask nodes`, `_kvctl_ask keys BEGINNING`. It prints only keys without shell metacharacters, because
    /// any client can choose a key, and shells expand what they complete.
    /// </summary>
    public const string AskFunction = """
        _kvctl_ask() {
            case $1 in
                nodes) kvctl cluster members --timeout 1s | awk 'NR > 2 { print $2 }' ;;
                keys) kvctl scan --keys-only --limit 100 --timeout 1s -- "$2" ;;
            esac 2> /dev/null | grep -x '[[:alnum:]/_.:@%+,=-]*'
        }

        """;

    public static CompletionEntry Of(Command root) => Of(root, "", []);

    /// <summary>The names of the commands that run the words after `--`.</summary>
    public static IEnumerable<string> RunningChildren(Command root) =>
        root.Subcommands.OfType<ToolCommand>().Where(command => command.ChildUsage.Length > 0).Select(command => command.Name);

    private static CompletionEntry Of(Command command, string path, CompletionOption[] inherited)
    {
        var own = command.Options.Where(o => !o.Hidden).Select(Of).ToArray();
        CompletionOption[] passedOn = [.. inherited, .. own.Where(o => o.Everywhere)];
        return new CompletionEntry(
            path, command.Name, command.Description ?? "",
            [.. command.Subcommands.Select(c => Of(c, path.Length == 0 ? c.Name : $"{path} {c.Name}", passedOn))],
            [.. own, .. inherited],
            [.. command.Arguments.SelectMany(a => WordsOf(a))], Asked(command.Arguments.FirstOrDefault()?.HelpName));
    }

    private static CompletionOption Of(Option option)
    {
        var takesWord = OptionValues.TakesValue(option);
        return new CompletionOption(
            option.Name, option.Description ?? "", takesWord, takesWord ? WordsOf(option) : [], Asked(option.HelpName), option.Recursive);
    }

    private static string Asked(string? operand) => operand?.TrimEnd('.') switch { "NODE" => Nodes, "KEY" or "KEY VALUE" or "PREFIX" => Keys, _ => "" };

    private static string[] WordsOf(Symbol symbol) => [.. symbol.GetCompletions(CompletionContext.Empty).Select(c => c.Label)];
}
