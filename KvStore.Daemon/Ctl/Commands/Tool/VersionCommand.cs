using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;

namespace KvStore.Daemon.Ctl.Commands.Tool;

/// <summary>`version`: what this build is. Asks no node.</summary>
internal sealed class VersionCommand() : CtlCommand("version", "show the version of this build", "kvctl version")
{
    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context.Print(VersionDocument.Json(), VersionDocument.Text());
        return Task.FromResult(ExitCode.Done);
    }
}
