using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>
/// A reason to think that a command would not do what was meant. kvctl refuses such a command before it changes
/// anything, on a terminal as in a script. --yes is the one way to insist.
/// </summary>
/// <param name="Cause">What kvctl has found, such as "the prefix 'user/4' also covers 'user/42/name'".</param>
/// <param name="Remedy">The way on if it is a mistake, as a sentence without its full stop: "Write 'user/4/'".</param>
/// <param name="Insistence">What --yes would do, such as "delete all these keys".</param>
internal sealed record Doubt(string Cause, string Remedy, string Insistence)
{
    public const string OptionName = "--yes";

    /// <summary>The option of each command that can have a doubt.</summary>
    public static Option<bool> Option() => Symbols.Flag(OptionName, "proceed where kvctl would refuse or ask");

    public static bool IsOverruledBy(ParseResult parse) => parse.CommandResult.Command.Options
        .Any(option => option is Option<bool> { Name: OptionName } yes && parse.GetValue(yes));

    /// <exception cref="UsageException">There is a doubt, and the command line has no --yes.</exception>
    public static void Refuse(Doubt? doubt, CtlContext context)
    {
        if (doubt is null) return;
        if (!context.Settings.Insists)
        {
            throw new UsageException(
                $"{doubt.Cause}. Nothing was changed. {doubt.Remedy}, or add {OptionName} to {doubt.Insistence}");
        }

        // A script may give the option for another reason, so its log must show what that has overruled.
        if (context.Settings.Overruled.Add(doubt.Insistence))
            context.Say($"kvctl: {doubt.Cause}. {OptionName} tells kvctl to {doubt.Insistence}");
    }
}
