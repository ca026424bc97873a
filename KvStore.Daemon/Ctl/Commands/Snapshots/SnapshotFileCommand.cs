using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Commands.Snapshots;

/// <summary>`snapshot info FILE` and `snapshot verify FILE`: describes a snapshot file. Neither contacts a node.</summary>
internal sealed class SnapshotFileCommand : CtlCommand
{
    private readonly Argument<string> _file = Parameters.Operand("FILE", VerifiedSnapshot.Argument);
    private readonly bool _verifies;

    private SnapshotFileCommand(string name, string description, bool verifies) : base(name, description, $"kvctl snapshot {name} before-upgrade.snapshot")
    {
        _verifies = verifies;
        Arguments.Add(_file);
    }

    public static SnapshotFileCommand Info() => new("info", "show a snapshot file's metadata", verifies: false);

    public static SnapshotFileCommand Verify() => new("verify", "verify all checksums of a snapshot file", verifies: true);

    public override bool WarnsOfFallback => false;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (name, input) = VerifiedSnapshot.Open(parse.GetRequiredValue(_file), context);
        try
        {
            // A pipe must be read to its end anyway.
            if (_verifies || name == "-" || !input.CanSeek)
            {
                using var snapshot = await VerifiedSnapshot.OfAsync(name, input, context);
                Print(snapshot.Bytes, snapshot.Head, snapshot.End, verified: true, snapshot.Tokens);
            }
            else
            {
                await using var file = input;
                var reader = new SnapshotReader(file);
                Print(file.Length, reader.Head, reader.SkipToEnd(), verified: false, reader.Tokens);
            }

            return ExitCode.Done;
        }
        catch (SnapshotException corruption)
        {
            await input.DisposeAsync();
            return context.Fail(new RequestError(KvError.BadFile, $"{SnapshotPath.Spoken(name)}: {corruption.Message}", Outcome.None));
        }

        void Print(long bytes, SnapshotHead head, SnapshotEnd end, bool verified, SnapshotTokens? tokens) => context.Print(
            SnapshotDocument.Json(name, bytes, head, end, verified, tokens),
            SnapshotDocument.Text(SnapshotPath.Spoken(name), bytes, head, end, verified, tokens));
    }
}
