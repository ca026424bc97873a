using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>What `kvctl help` and `kvd help` print.</summary>
internal static class HelpRequest
{
    public const string CommandMeaning = "the command to show help for (default: list all commands)";

    /// <param name="words">The words of the command. Without any, the help is that of kvctl itself.</param>
    /// <param name="manual">All of the tool, as its manual page.</param>
    /// <exception cref="UsageException">There is no such command.</exception>
    public static string Answer(ToolCommand tool, string[] words, bool manual)
    {
        var command = tool;
        foreach (var word in words)
        {
            command = command.Subcommand(word)
                ?? throw new UsageException($"unknown command '{word}'{Suggestion.Command(command, word)}");
        }

        return manual ? ManualPage.Of(tool) : HelpText.Of(command);
    }
}
