using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>Says what is wrong with a command line.</summary>
internal static class CommandLine
{
    /// <summary>A message as it may be printed, with every word of the command line that it repeats <see cref="EscapedText.Shortened"/>.</summary>
    public static string Printable(string message, ParseResult parse)
    {
        foreach (var word in parse.Tokens.Select(Symbols.TextOf).Where(word => word.Length > 0).OrderByDescending(word => word.Length))
            message = message.Replace(word, EscapedText.Shortened(word), StringComparison.Ordinal);
        return RawArguments.Printable(message);
    }

    /// <summary>Null if nothing is wrong.</summary>
    public static string? Complaint(ParseResult parse)
    {
        var command = parse.CommandResult.Command;
        if (UnknownOption(parse) is { } unknown) return unknown;
        if (parse.UnmatchedTokens is [var word, ..])
        {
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

    /// <summary>The parser takes an unknown option and its value for arguments, which causes other errors.</summary>
    private static string? UnknownOption(ParseResult parse)
    {
        var command = parse.CommandResult.Command;
        var runsChild = command is ToolCommand { ChildUsage.Length: > 0 };
        var refused = parse.Errors.Select(error => error.SymbolResult).OfType<ArgumentResult>()
            .SelectMany(argument => argument.Tokens).Select(token => token.Value);

        // Behind an unknown word, an option may belong to a mistyped command, or to the command to run.
        var unmatched = parse.UnmatchedTokens.Take(runsChild || command.Subcommands.Count > 0 ? 1 : int.MaxValue);
        if (refused.Concat(unmatched).FirstOrDefault(RawArguments.LooksLikeOption) is not { } word) return null;
        var advice = Suggestion.Option(command, word);
        var mayBeArgument = !runsChild && parse.UnmatchedTokens.Count == 0;
        if (advice.Length == 0 && mayBeArgument) advice = "; put -- before arguments that begin with -";
        return $"unknown option '{word}'{advice}";
    }
}
