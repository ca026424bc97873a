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
        foreach (var group in CommandsOf(command))
            sections.Add(new HelpSection(group.Key.ToString(), [.. group.Select(leaf => Row(leaf, command))]));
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

    /// <summary>Lists the commands at all depths, because the name of a group does not show what it can do.</summary>
    public static IEnumerable<IGrouping<HelpHeading, ToolCommand>> CommandsOf(ToolCommand group) =>
        Leaves(group, HelpHeading.Commands).OrderBy(leaf => leaf.Heading).GroupBy(leaf => leaf.Heading, leaf => leaf.Command);

    private static IEnumerable<Leaf> Leaves(ToolCommand group, HelpHeading inherited) =>
        group.Subcommands.OfType<ToolCommand>().SelectMany(child => child.Subcommands.Count > 0
            ? Leaves(child, child.Heading ?? inherited)
            : [new Leaf(child, child.Heading ?? inherited)]);

    private static HelpRow Row(Command leaf, Command group)
    {
        var path = Above(leaf).TakeWhile(parent => parent != group).Reverse().Select(parent => parent.Name);
        return new HelpRow(string.Join(" ", path.Append(Operands(leaf))), leaf.Description!);
    }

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

    private sealed record Leaf(ToolCommand Command, HelpHeading Heading);
}
