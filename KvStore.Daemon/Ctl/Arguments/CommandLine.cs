using System.CommandLine;
using KvStore.Daemon.Ctl.Help;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Arguments;

/// <summary>Says what is wrong with a command line.</summary>
internal static class CommandLine
{
    /// <summary>A message as it may be printed, with every word of the command line that it repeats <see cref="EscapedText.Shortened"/>.</summary>
    public static string Printable(string message, ParseResult parse)
    {
        foreach (var word in parse.Tokens.Select(Parameters.TextOf).Where(word => word.Length > 0).OrderByDescending(word => word.Length))
            message = message.Replace(word, EscapedText.Shortened(word), StringComparison.Ordinal);
        return RawArguments.Printable(message);
    }

    /// <summary>Null if nothing is wrong.</summary>
    public static string? Complaint(ParseResult parse)
    {
        var command = parse.CommandResult.Command;
        if (parse.UnmatchedTokens is [var word, ..])
        {
            if (RawArguments.LooksLikeOption(word)) return $"unknown option '{word}'{Suggestion.Option(command, word)}";
            if (command.Subcommands.Count > 0) return $"unknown command '{word}'{Suggestion.Command(command, word)}";
            if (command is ToolCommand { ChildUsage.Length: > 0 }) return $"unknown argument '{word}'; put -- before the command to run";
            if (command.Options.FirstOrDefault(option => option.Arity.MaximumNumberOfValues > 1) is { } repeated)
                return $"unknown argument '{word}'; did you mean '{repeated.Name} {word}'?";
        }

        if (parse.Errors.Count > 0
            && command.Arguments.FirstOrDefault(
                argument => (parse.GetResult(argument)?.Tokens.Count ?? 0) < argument.Arity.MinimumNumberOfValues) is { } missing)
            return $"'{command.Name}' needs {missing.HelpName ?? missing.Name}: {missing.Description}";
        return parse.Errors.Count == 0 ? null : string.Join("; ", parse.Errors.Select(e => e.Message).Distinct());
    }
}
