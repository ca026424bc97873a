using System.CommandLine;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Backup.Restoring;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot info FILE` and `snapshot verify FILE`: describes a snapshot file. Neither contacts a node.</summary>
internal sealed class SnapshotFileCommand : CtlCommand
{
    private readonly SnapshotSource _source;
    private readonly bool _verifies;

    private SnapshotFileCommand(string name, string description, bool verifies) : base(name, description, $"kvctl snapshot {name} before-upgrade.snapshot")
    {
        _verifies = verifies;
        _source = new SnapshotSource(this) { NeedsRecords = false };
    }

    public static SnapshotFileCommand Info() => new("info", "show a snapshot file's metadata", verifies: false);

    public static SnapshotFileCommand Verify() => new("verify", "verify a snapshot and its increments", verifies: true);

    public override bool UsesCluster => false;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var files = _source.Find(parse, context);
        var name = !_verifies && files.Increments is [.., var last] ? last.Path : files.Snapshot;
        var input = SnapshotSource.Open(name, context);
        SnapshotDocument document;

        // A pipe must be read to its end anyway.
        if (_verifies || name == "-" || !input.CanSeek)
        {
            using var point = await _source.VerifyAsync(files, input, context);
            document = new SnapshotDocument(point.Name, point.Bytes, point.Head, point.End, point.Tokens)
            {
                IsVerified = true,
                Increments = point.Increments,
                Tally = point.Tally(context.Interrupted),
            };
        }
        else document = Describe(name, input, files);
        context.Print(document.Json(), (document with { File = SnapshotPath.Spoken(document.File) }).Text());
        return ExitCode.Done;
    }

    private static SnapshotDocument Describe(string name, Stream input, PointFiles files)
    {
        using var file = input;
        try
        {
            var reader = new SnapshotReader(file) { ReadsIncrements = true };
            return new(name, file.Length, reader.Head, reader.SkipToEnd(), reader.Tokens) { IsIncrement = reader.Previous is not null };
        }
        catch (SnapshotException corruption)
        {
            var problem = $"{name}: {corruption.Message}";
            throw files.Broken?.Invoke(problem) ?? new KvException(KvError.BadFile, problem);
        }
    }
}
