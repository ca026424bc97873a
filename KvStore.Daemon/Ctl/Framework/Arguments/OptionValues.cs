using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>An option whose value is the next word, even if that is `--` or looks like an option.</summary>
internal sealed class LiteralOption(string name) : Option<string?>(name);

/// <summary>
/// Keeps each option and its value together. The library splits `--name=WORD` and `--name:WORD`, and then loses the fact that the parts were one word:
/// behind a flag, WORD would become an argument, and an empty WORD would be replaced by the next word.
/// </summary>
internal static class OptionValues
{
    /// <summary>The command line in a form that the library reads as it was meant.</summary>
    /// <param name="error">Null, unless a flag has a value other than true or false, or a value is missing.</param>
    public static string[] Bind(ToolCommand root, string[] words, out string? error)
    {
        error = null;
        var (command, options) = (root, root.Options.ToList());
        var bound = new List<string>(words.Length);
        for (var i = 0; i < words.Length; i++)
        {
            var word = words[i];
            if (word == "--") return [.. bound, .. words[i..]];
            if (command.Subcommand(word) is { } next)
            {
                command = next;
                options.InsertRange(0, next.Options);
            }

            var (option, name, value) = Split(word, options);
            if (option is LiteralOption && (value is not null || i + 1 < words.Length)) bound.AddRange(name, RawArguments.Marked(value ?? words[++i]));
            else if (option is not null && value == "" && TakesValue(option)) bound.AddRange(name, "");
            else if (option is Option<string[]> && value is not null) bound.AddRange(name, RawArguments.Marked(value));
            else bound.Add(word);

            if (option is not null && value is not null && !TakesValue(option) && !(option is Option<bool> && bool.TryParse(value, out _)))
                error ??= $"{name} takes no value, but got '{EscapedText.Shortened(value)}': write {name} alone, or leave it out";

            // This is what `--prefix $UNSET --quiet` becomes.
            if (option is not (null or LiteralOption) && value is null && TakesValue(option) && i + 1 < words.Length
                && Split(words[i + 1], options) is (not null, var other, _))
            {
                error ??= $"{name} needs {option.HelpName ?? "a value"}, but '{other}' is an option. "
                    + $"Check for an empty shell variable, or write {name}=VALUE";
            }
        }

        return [.. bound];
    }

    public static bool TakesValue(Option option) => option.ValueType != typeof(bool) && option.Arity.MaximumNumberOfValues > 0;

    /// <summary>The option is null if the word names none.</summary>
    private static (Option? Option, string Name, string? Value) Split(string word, List<Option> options)
    {
        var split = word.AsSpan().IndexOfAny('=', ':');
        var (name, value) = split < 0 ? (word, null) : (word[..split], word[(split + 1)..]);
        return (options.Find(known => known.Name == name || known.Aliases.Contains(name)), name, value);
    }
}
