using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Commands.Snapshots;

/// <summary>`snapshot info FILE` and `snapshot verify FILE`: describes a snapshot file. Neither contacts a node.</summary>
internal sealed class SnapshotFileCommand : CtlCommand
{
    private readonly Argument<string> _file = Parameters.Operand("FILE", "the snapshot file");
    private readonly bool _verifies;

    private SnapshotFileCommand(string name, string description, bool verifies) : base(name, description, $"kvctl snapshot {name} before-upgrade.snapshot")
    {
        _verifies = verifies;
        Arguments.Add(_file);
    }

    public static SnapshotFileCommand Info() => new("info", "show a snapshot file's metadata", verifies: false);

    public static SnapshotFileCommand Verify() => new("verify", "verify all checksums of a snapshot file", verifies: true);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_file));
        await using var file = SnapshotPath.OpenFile(path);
        try
        {
            var reader = new SnapshotReader(file);
            var end = _verifies ? await VerifyAsync(reader, file.Length, context) : reader.SkipToEnd();
            context.Print(
                SnapshotDocument.Json(path, file.Length, reader.Head, end, _verifies), SnapshotDocument.Text(path, file.Length, reader.Head, end, _verifies));
            return ExitCode.Done;
        }
        catch (SnapshotException corruption)
        {
            return context.Fail(new CtlError(KvError.BadFile, $"{path}: {corruption.Message}", Outcome.None));
        }
    }

    /// <summary>Reads a file to its end, and shows the progress.</summary>
    /// <exception cref="SnapshotException">The file is corrupt or incomplete.</exception>
    internal static async Task<SnapshotEnd> VerifyAsync(SnapshotReader reader, long fileBytes, CtlContext context)
    {
        var position = 0L;
        using var progress = new Progress(context, "verifying", () => (Interlocked.Read(ref position), (double)Interlocked.Read(ref position) / fileBytes));
        return await Task.Run(() => SnapshotCheck.Run(reader, at =>
        {
            context.Interrupted.ThrowIfCancellationRequested();
            Interlocked.Exchange(ref position, at);
        }));
    }
}
