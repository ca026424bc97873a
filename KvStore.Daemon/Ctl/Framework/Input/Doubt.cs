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

    private string WaysOn => $"{Remedy}, or add {OptionName} to {Insistence}";

    /// <summary>The option of each command that can have a doubt.</summary>
    public static Option<bool> Option() => Symbols.Flag(OptionName, "proceed where kvctl would refuse or ask");

    public static bool IsOverruledBy(ParseResult parse) => parse.CommandResult.Command.Options
        .Any(option => option is Option<bool> { Name: OptionName } yes && parse.GetValue(yes));

    /// <summary>
    /// Keeps a doubt for the next <see cref="Refuse"/>. --yes overrules all doubts, so a refusal must name them all.
    /// </summary>
    public static void Collect(Doubt? doubt, CtlContext context)
    {
        var doubts = context.Settings.Doubts;
        if (doubt is null || doubts.Exists(known => known.Insistence == doubt.Insistence)) return;
        doubts.Add(doubt);

        // A script may give the option for another reason, so its log must show what that has overruled.
        if (context.Settings.Insists)
            context.Say($"kvctl: {doubt.Cause}. {OptionName} tells kvctl to {doubt.Insistence}");
    }

    /// <exception cref="UsageException">There is this doubt or a collected one, and no --yes.</exception>
    public static void Refuse(Doubt? doubt, CtlContext context)
    {
        Collect(doubt, context);
        if (context.Settings is not { Insists: false, Doubts: [.., var last] doubts }) return;
        foreach (var other in doubts[..^1]) context.Say($"kvctl: {other.Cause}. {other.WaysOn}");
        throw new UsageException($"{last.Cause}. Nothing was changed. {last.WaysOn}");
    }
}
