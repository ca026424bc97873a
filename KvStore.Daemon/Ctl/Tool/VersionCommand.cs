using System.CommandLine;

namespace KvStore.Daemon.Ctl.Tool;

/// <summary>`version`: prints the version without contacting a node.</summary>
internal sealed class VersionCommand() : CtlCommand("version", "print the version of kvctl", "kvctl version")
{
    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context.Print(VersionDocument.Json(), VersionDocument.Text());
        return Task.FromResult(ExitCode.Done);
    }
}
