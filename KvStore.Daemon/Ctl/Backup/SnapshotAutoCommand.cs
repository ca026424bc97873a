using System.CommandLine;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot auto DIR`: what kvd-snapshot-auto.timer runs on each member, each minute.</summary>
internal sealed class SnapshotAutoCommand : CtlCommand
{
    private const int UsualKeep = 7;

    private readonly Argument<string> _directory = Symbols.Operand("DIR", "the local node's directory of snapshots");
    private readonly Option<long?> _keep =
        Symbols.Number("--keep", "N", $"keep N of its snapshots, with increments; default {UsualKeep}", 1, 10_000);

    public SnapshotAutoCommand()
        : base("auto", "save a restore point if it is this member's turn",
            "sudo kvctl snapshot auto /var/lib/kvd-snapshots")
    {
        Arguments.Add(_directory);
        Options.Add(_keep);
    }

    public override string Details =>
        "kvd-snapshot-auto.timer runs this each minute. It exits with 4 if this host has nothing to save now.";

    public override bool NeedsThroughput => true;

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var directory = SnapshotPath.Of(parse.GetRequiredValue(_directory));
        if (!Directory.Exists(directory)) throw new UsageException($"'{directory}' does not exist, or is a file");
        ServiceUser.AssumeFor(directory);
        try
        {
            var save = new AutomaticSave(directory, (int)(parse.GetValue(_keep) ?? UsualKeep), context);
            if (await save.RunAsync() is not { } saved) return ExitCode.ConditionFailed;
            context.Print(saved.Json(), saved.Text(withPause: true));
            return SnapshotSaveCommand.StatusOf(saved, CutPolicy.Preferred);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return context.Fail(new RequestError(KvError.BadFile, e.Message, Outcome.None));
        }
    }
}
