using System.CommandLine;
using System.CommandLine.Completions;
using System.Text;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Ctl.Framework.Output;

namespace KvStore.Daemon.Ctl.Framework.Completion;

/// <summary>
/// Answers `kvctl __complete -- WORD... TYPED`, which the <see cref="CompletionScripts"/> run at each Tab. It prints a
/// line for each word that begins with TYPED; a tab and a description may follow the word. Users save the scripts, so
/// this must stay compatible. Because of the `--`, a kvctl without the verb cannot take the words for a command.
/// </summary>
internal sealed class Offers(CtlStreams streams, CancellationToken interrupted)
{
    public const string Verb = "__complete";

    /// <summary>The exit status that tells the shell to complete the name of a program.</summary>
    private const int ProgramIsDue = 3;

    public async Task<(string Lines, int Status)> ForAsync(ToolCommand root, string[] before, string typed)
    {
        var dashes = Array.IndexOf(before, "--");
        var (command, options) = (root, root.Options.ToList());
        foreach (var word in dashes < 0 ? before : before[..dashes])
        {
            if (command.Subcommand(word) is not { } next) continue;
            command = next;
            options.InsertRange(0, next.Options);
        }

        if (dashes >= 0 && command.ChildUsage.Length > 0)
            return ("", dashes == before.Length - 1 ? ProgramIsDue : ExitCode.Done);
        var option = options.Find(one => one.Name == before.LastOrDefault() && OptionValues.TakesValue(one));
        var operand = option is null ? command.Arguments.FirstOrDefault()?.HelpName : option.HelpName;
        var wantsOption = typed.StartsWith('-');
        var lines =
            from item in (option ?? (Symbol)command).GetCompletions(CompletionContext.Empty)
                .Concat(wantsOption ? [] : await StoredAsync(operand, typed))
            where item.Label.StartsWith(typed, StringComparison.Ordinal) && item.Label.StartsWith('-') == wantsOption
            select $"{item.Label}\t{item.Detail}".TrimEnd() + "\n";
        return (string.Concat(lines), ExitCode.Done);
    }

    /// <summary>Any client can choose a key, and a shell expands what it has completed.</summary>
    private static bool IsInert(string word) =>
        word.Length > 0 && word.All(letter => char.IsLetterOrDigit(letter) || "/_.:@%+,=-".Contains(letter));

    private async Task<IEnumerable<CompletionItem>> StoredAsync(string? operand, string typed)
    {
        var words = operand?.TrimEnd('.') switch
        {
            "NODE" => (await LinesAsync("cluster", "members")).Skip(2)
                .Select(row => row.Split(' ', StringSplitOptions.RemoveEmptyEntries).ElementAtOrDefault(1) ?? ""),
            "KEY" or "KEY VALUE" or "PREFIX" => await LinesAsync("scan", "--keys-only", "--limit", "100", "--", typed),
            _ => [],
        };
        return words.Where(IsInert).Select(word => new CompletionItem(word));
    }

    /// <summary>Runs another command of kvctl. It prints nothing if the cluster does not answer.</summary>
    private async Task<string[]> LinesAsync(params string[] words)
    {
        using var output = new MemoryStream();
        var captured = streams with { Out = output, OutIsTerminal = false, Error = TextWriter.Null };
        await CtlMain.RunAsync(["--timeout", "1s", .. words], captured, interrupted);
        return Encoding.UTF8.GetString(output.ToArray()).Split('\n');
    }
}
