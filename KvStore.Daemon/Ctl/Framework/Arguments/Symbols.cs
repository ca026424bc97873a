using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Daemon.Notation;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>Reads one word of the command line; false if it is not of the form.</summary>
internal delegate bool WordParser<T>(string word, out T value);

/// <summary>
/// Makes options and arguments whose words are checked while parsing, without the library's reflection-based
/// conversion.
/// </summary>
internal static class Symbols
{
    /// <summary>A hundred years.</summary>
    private const int LongestDays = 36_500;

    public static string ExpectedDuration => $"a duration from 1ms to {LongestDays}d such as 250ms, 5s, 2m, 1h or 7d";

    public static Option<bool> Flag(string name, string description) => new(name) { Description = description };

    /// <summary>An option with one word; its value is <paramref name="otherwise"/> when it is not given.</summary>
    public static Option<T> Word<T>(
        string name, string helpName, string description, string expected, WordParser<T> parse, T otherwise) =>
        new(name)
        {
            Description = description,
            HelpName = helpName,
            CustomParser = result => Read(result, name, expected, parse, otherwise),
            DefaultValueFactory = _ => otherwise,
        };

    /// <summary>An option that takes any text.</summary>
    public static Option<string?> Text(string name, string helpName, string description) => new(name)
    {
        Description = description,
        HelpName = helpName,
        CustomParser = result => TextOf(result.Tokens[0]),
        DefaultValueFactory = _ => null,
    };

    /// <summary>An option that takes any word, also one that looks like an option.</summary>
    public static Option<string?> Literal(string name, string helpName, string description) => new LiteralOption(name)
    {
        Description = description,
        HelpName = helpName,
        CustomParser = result => TextOf(result.Tokens[0]),
        DefaultValueFactory = _ => null,
    };

    /// <summary>
    /// An option that is repeated for each of its words. If it took several at once, it would also take a mistyped
    /// option behind them.
    /// </summary>
    public static Option<string[]> Repeated(
        string name, string helpName, string description, bool takesDashes = false) => new(name)
        {
            Description = $"{description}; may be repeated",
            HelpName = helpName,
            Arity = ArgumentArity.OneOrMore,
            CustomParser = result =>
            {
                var options = result.Tokens.Where(token => !takesDashes && RawArguments.LooksLikeOption(token.Value));
                foreach (var token in options)
                    result.AddError($"{name} needs {helpName}, but '{token.Value}' is an option");
                return [.. result.Tokens.Select(TextOf)];
            },
            DefaultValueFactory = _ => [],
        };

    /// <summary>What was typed. Every word comes through here, because the parser sees some with a mark.</summary>
    public static string TextOf(Token token) => RawArguments.WithoutMark(token.Value);

    /// <summary>A whole number from <paramref name="least"/> to <paramref name="most"/>.</summary>
    public static Option<long?> Number(string name, string helpName, string description, long least, long most) =>
        Word<long?>(name, helpName, description, $"a whole number from {least} to {most}",
            (string word, out long? value) =>
            {
                value = long.TryParse(word, System.Globalization.NumberStyles.None, null, out var number)
                    ? number : null;
                return value >= least && value <= most;
            },
            otherwise: null);

    public static Option<TimeSpan?> Duration(string name, string description) =>
        Word<TimeSpan?>(name, "DURATION", description, ExpectedDuration, TryParseDuration, otherwise: null);

    public static bool TryParseDuration(string word, out TimeSpan? value)
    {
        var ok = DurationText.TryParse(word, out var ms) && ms is > 0 and <= LongestDays * 86_400_000L;
        value = ok ? TimeSpan.FromMilliseconds(ms) : null;
        return ok;
    }

    /// <summary>A positional argument. Its text may hold escaped bytes (<see cref="RawArguments"/>).</summary>
    public static Argument<string> Operand(string name, string description) =>
        Checked(new Argument<string>(name)
        {
            Description = description,
            HelpName = name,
            CustomParser = result => TextOf(result.Tokens[0]),
        });

    /// <summary>A positional argument that must not be empty, as it is after an unset shell variable.</summary>
    public static Argument<string> Name(string name, string description)
    {
        var argument = Operand(name, description);
        argument.Validators.Add(result =>
        {
            if (result.Tokens.Any(token => TextOf(token) == ""))
                result.AddError($"{name} is empty: give the {description}");
        });
        return argument;
    }

    /// <summary>A positional argument of a certain form.</summary>
    public static Argument<T> Operand<T>(
        string name, string description, string expected, WordParser<T> parse) => new(name)
        {
            Description = description,
            HelpName = name,
            CustomParser = result =>
            {
                var word = TextOf(result.Tokens[0]);
                if (!parse(word, out var value)) result.AddError($"'{word}' is not {expected}");
                return value;
            },
        };

    public static Argument<string?> OptionalOperand(string name, string description) =>
        Checked(Optional(name, description));

    /// <summary>An optional positional argument in which a minus sign before a digit begins no option.</summary>
    public static Argument<string?> OptionalNumber(string name, string description) =>
        Checked(Optional(name, description), mayBeNegative: true);

    /// <summary>One or more positional arguments.</summary>
    public static Argument<string[]> Operands(string name, string description) =>
        Checked(new Argument<string[]>(name)
        {
            Description = description,
            HelpName = $"{name}...",
            Arity = ArgumentArity.OneOrMore,
            CustomParser = result => [.. result.Tokens.Select(TextOf)],
        });

    /// <summary>Any number of positional arguments.</summary>
    public static Argument<string[]> OptionalOperands(string name, string description) =>
        Checked(new Argument<string[]>(name)
        {
            Description = description,
            HelpName = $"{name}...",
            Arity = ArgumentArity.ZeroOrMore,
            CustomParser = result => [.. result.Tokens.Select(TextOf)],
            DefaultValueFactory = _ => [],
        });

    private static Argument<string?> Optional(string name, string description) => new(name)
    {
        Description = description,
        HelpName = name,
        Arity = ArgumentArity.ZeroOrOne,
        CustomParser = result => result.Tokens.Count > 0 ? TextOf(result.Tokens[0]) : null,
        DefaultValueFactory = _ => null,
    };

    // The library takes an unknown option for an argument, so `get k --quorun` would read a key of that name.
    private static T Checked<T>(T argument, bool mayBeNegative = false) where T : Argument
    {
        argument.Validators.Add(result =>
        {
            foreach (var token in result.Tokens)
            {
                if (!RawArguments.LooksLikeOption(token.Value) || (mayBeNegative && char.IsAsciiDigit(token.Value[1])))
                    continue;
                result.AddError($"unknown option '{token.Value}'");
            }
        });
        return argument;
    }

    private static T Read<T>(ArgumentResult result, string name, string expected, WordParser<T> parse, T otherwise)
    {
        var word = TextOf(result.Tokens[0]);
        if (parse(word, out var value)) return value;
        result.AddError($"{name}: '{word}' is not {expected}");
        return otherwise;
    }
}
