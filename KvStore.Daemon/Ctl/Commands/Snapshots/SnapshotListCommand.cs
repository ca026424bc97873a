using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Snapshots;

namespace KvStore.Daemon.Ctl.Commands.Snapshots;

/// <summary>`snapshot list DIR`: lists the chains of a directory. It contacts no node.</summary>
internal sealed class SnapshotListCommand : CtlCommand
{
    private readonly Argument<string> _directory = Parameters.Operand("DIR", "a directory of snapshots");

    public SnapshotListCommand() : base("list", "list the restore points in a directory", "kvctl snapshot list /var/lib/kvd-snapshots") =>
        Arguments.Add(_directory);

    public override string Details => "It exits with 10 if a file is missing or incomplete. Only 'kvctl snapshot verify' reads the records.";

    public override bool WarnsOfFallback => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var code = ExitCode.Done;
        foreach (var chain in SnapshotPath.ChainsIn(SnapshotPath.Of(parse.GetRequiredValue(_directory))).Select(ChainDocument.Of))
        {
            context.Interrupted.ThrowIfCancellationRequested();
            context.Print(chain.Json(), chain.Text());
            if (chain.Problem is not null) code = ExitCode.Partial;
        }

        return Task.FromResult(code);
    }
}
