using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;

namespace KvStore.Daemon.Commands.Legacy;

/// <summary>The options -? and --version, which `kvd` of commit f1293fbd had. They are hidden from help.</summary>
internal static class OldOptions
{
    private const string Version = "--version";

    public static void AddTo(Command root)
    {
        root.Options.Add(new HelpOption("-?") { Hidden = true, Recursive = true });
        root.Options.Add(new Option<bool>(Version) { Hidden = true });
    }

    /// <summary>Prints the bare version number if the command line asks for it.</summary>
    public static bool TryAnswer(ParseResult parsed)
    {
        if (parsed.RootCommandResult.Children.OfType<OptionResult>().All(result => result.Implicit || result.Option.Name != Version)) return false;
        Console.Out.WriteLine(BuildInfo.Version);
        return true;
    }
}
