using System.CommandLine;
using KvStore.Daemon.Ctl.Backup.Restoring;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Documents;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot export FILE [PREFIX]`: prints the records of a snapshot as `export` does. It contacts no node.</summary>
internal sealed class SnapshotExportCommand : CtlCommand
{
    private readonly SnapshotSource _source;
    private readonly Argument<string?> _prefix = Symbols.OptionalOperand("PREFIX", "only keys with this prefix");
    private readonly KeyEncoding _keyBase64 = new("PREFIX is");

    public SnapshotExportCommand() : base("export", "print a snapshot's records as JSON lines", "kvctl snapshot export before-upgrade.snapshot user/")
    {
        _source = new SnapshotSource(this);
        Arguments.Add(_prefix);
        Options.Add(_keyBase64);
    }

    public override string Details => "The lines are those of 'kvctl export', but not in key order. They include records that have expired since.";

    public override bool UsesCluster => false;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = _keyBase64.Prefix(parse, parse.GetValue(_prefix));

        // With --json, the progress would stand between the records.
        using var snapshot = await _source.OpenAsync(parse, context.WithoutResults());
        foreach (var put in snapshot.Records(prefix))
        {
            context.Interrupted.ThrowIfCancellationRequested();
            context.Print(RecordDocument.Json(put.Key.Span, put.Value.Span, put.ExpiresAtMs == 0 ? null : put.ExpiresAtMs));
        }

        return ExitCode.Done;
    }
}
