using System.CommandLine;

namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>A command of kvd or kvctl with what its help needs: the pages, the manuals and the completions are all made of these.</summary>
/// <param name="name">Its word on the command line.</param>
/// <param name="description">What it does, in a few words.</param>
/// <param name="example">A command line that works when it is pasted, with sudo where only root may do it.</param>
internal class ToolCommand(string name, string description, string example) : Command(name, description)
{
    public string Example => example;

    /// <summary>A paragraph that the command's own help shows below its usage. Empty if the description is enough.</summary>
    public virtual string Details => "";

    /// <summary>The end of its usage line, if it runs the words after `--` as a command. Else empty.</summary>
    public virtual string ChildUsage => "";

    /// <summary>The heading under which the help lists it. Null for the heading of its parent.</summary>
    public HelpHeading? Heading { get; set; }

    /// <summary>What its help says beside commands, arguments and options.</summary>
    public IReadOnlyList<HelpSection> More { get; init; } = [];

    /// <summary>Returns the subcommand with this name or alias, or null.</summary>
    public ToolCommand? Subcommand(string word) =>
        Subcommands.OfType<ToolCommand>().FirstOrDefault(child => child.Name == word || child.Aliases.Contains(word));

    /// <summary>Adds options, in the order in which the help lists them.</summary>
    protected void AddOptions(params ReadOnlySpan<Option> options)
    {
        foreach (var option in options) Options.Add(option);
    }
}
