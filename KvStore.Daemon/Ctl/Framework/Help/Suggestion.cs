using System.CommandLine;
using KvStore.Daemon.Notation;

namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>What to say when a word of the command line is not known: "; did you mean ...?", or nothing.</summary>
internal static class Suggestion
{
    /// <summary>What other stores and shells call it.</summary>
    private static readonly Dictionary<string, string> OtherNames = new()
    {
        ["set"] = "put",
        ["del"] = "delete",
        ["rm"] = "delete",
        ["ls"] = "scan",
        ["list"] = "scan",
        ["keys"] = "scan",
        ["health"] = "cluster status",
    };

    /// <param name="group">The command under which the word was looked for.</param>
    public static string Command(Command group, string word)
    {
        var paths = Paths(group, "").ToArray();
        var meant = OtherNames.GetValueOrDefault(word) is { } other && paths.Contains(other)
            ? other
            : Spelling.Nearest(word, paths.Select(LastWord)) is { } name ? paths.First(p => LastWord(p) == name) : null;
        return Ask(meant);
    }

    public static string Option(Command command, string word)
    {
        var options = command.Options.AsEnumerable();
        for (var at = command; at.Parents.OfType<Command>().FirstOrDefault() is { } parent; at = parent)
            options = options.Concat(parent.Options.Where(o => o.Recursive));
        return Ask(Spelling.Nearest(word, options.Where(o => !o.Hidden).Select(o => o.Name)));
    }

    private static string Ask(string? meant) => meant is null ? "" : $"; did you mean '{meant}'?";

    private static IEnumerable<string> Paths(Command group, string path) =>
        group.Subcommands.SelectMany(c => Paths(c, $"{path}{c.Name} ").Prepend(path + c.Name));

    private static string LastWord(string path) => path[(path.LastIndexOf(' ') + 1)..];
}
