using System.CommandLine;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot list DIR`: lists the chains of a directory. It contacts no node.</summary>
internal sealed class SnapshotListCommand : CtlCommand
{
    private readonly Argument<string> _directory = Symbols.Operand("DIR", "a directory of snapshots");

    public SnapshotListCommand() : base("list", "list the restore points in a directory", "kvctl snapshot list /var/lib/kvd-snapshots") =>
        Arguments.Add(_directory);

    public override string Details =>
        "It exits with 10 if a file is missing, misplaced, incomplete or known to be corrupt. "
        + "To read all records, use 'kvctl snapshot verify'.";

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var code = ExitCode.Done;
        var directory = SnapshotPath.Of(parse.GetRequiredValue(_directory));
        var chains = SnapshotPath.ChainsIn(directory);
        foreach (var chain in chains.Select(ChainDocument.Of))
        {
            context.Interrupted.ThrowIfCancellationRequested();
            context.Print(chain.Json(), chain.Text());
            if (chain.Problem is not null) code = ExitCode.Partial;
        }

        var strays = StrayIncrement.In(directory, chains);
        if (strays.Length == 0) return Task.FromResult(code);
        context.Flush();
        context.Say($"kvctl: {StrayIncrement.Describe(strays)}");
        return Task.FromResult(ExitCode.Partial);
    }
}
