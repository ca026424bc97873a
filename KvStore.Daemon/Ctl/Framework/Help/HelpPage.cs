using System.CommandLine;

namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>A term and its explanation.</summary>
internal sealed record HelpRow(string Term, string Meaning);

internal sealed record HelpSection(string Title, IReadOnlyList<HelpRow> Rows);

/// <summary>The help of one command, read from the command tree. How it looks is up to <see cref="HelpText"/> and <see cref="ManualPage"/>.</summary>
internal sealed record HelpPage(string Path, string Usage, string Description, string Details, IReadOnlyList<HelpSection> Sections, string Example)
{
    public const string OwnOptions = "Options";
    public const string CommonOptions = "Global options";

    public static HelpPage Of(ToolCommand command)
    {
        var above = Above(command).ToArray();
        var sections = new List<HelpSection>();
        foreach (var group in command.Subcommands.OfType<ToolCommand>().GroupBy(c => c.Heading))
            sections.Add(new HelpSection(group.Key, [.. group.SelectMany(c => Rows(c, ""))]));
        sections.Add(new HelpSection("Arguments", [.. command.Arguments.Select(a => new HelpRow(Operand(a), a.Description!))]));
        sections.Add(new HelpSection(OwnOptions, [.. command.Options.Where(o => !o.Recursive && !o.Hidden).Select(Row)]));
        sections.Add(new HelpSection(CommonOptions, [.. above.Prepend(command).SelectMany(c => c.Options).Where(o => o.Recursive && !o.Hidden).Select(Row)]));
        sections.AddRange(command.More);
        var path = string.Join(" ", above.Reverse().Select(c => c.Name));
        var words = command.Subcommands.Count > 0 ? $"{command.Name} COMMAND" : Operands(command);
        return new HelpPage(
            $"{path} {command.Name}".Trim(), $"{path} {words} [options] {command.ChildUsage}".Trim(), command.Description!, command.Details,
            [.. sections.Where(s => s.Rows.Count > 0)], command.Example);
    }

    /// <summary>Lists the subcommands of a group, because the group's name alone does not show what it can do.</summary>
    private static IEnumerable<HelpRow> Rows(Command command, string path) => command.Subcommands.Count == 0
        ? [new HelpRow(path + Operands(command), command.Description!)]
        : command.Subcommands.SelectMany(c => Rows(c, $"{path}{command.Name} "));

    /// <summary>The commands this one is under, the nearest first.</summary>
    private static IEnumerable<Command> Above(Command command)
    {
        while (command.Parents.OfType<Command>().FirstOrDefault() is { } parent) yield return command = parent;
    }

    private static string Operands(Command command) => string.Join(" ", command.Arguments.Select(Operand).Prepend(command.Name));

    private static string Operand(Argument argument)
    {
        var name = argument.HelpName ?? argument.Name;
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
    }

    private static HelpRow Row(Option option)
    {
        var names = string.Join(", ", option.Aliases.Append(option.Name));
        return new HelpRow(option.HelpName is { } word ? $"{names} {word}" : names, option.Description ?? "");
    }
}
