using System.CommandLine;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>The files of a restore point.</summary>
/// <param name="Broken">Makes the error for a bad file of a chain. Null for a single file or a pipe.</param>
internal sealed record PointFiles(string Snapshot, ChainFile[] Increments, Func<string, KvException>? Broken);

/// <summary>The operand FILE and the option --at, by which a command names a restore point.</summary>
internal sealed class SnapshotSource
{
    private readonly Argument<string> _file =
        Symbols.Operand("FILE", "a snapshot, an increment, a directory of snapshots, or - for standard input");
    private readonly Option<string?> _at = Symbols.Literal(
        "--at", "TIME", "in a directory, the newest restore point up to this time: 2026-12-28T14:31Z, 15:31 (local), 10m (ago) or latest");

    public SnapshotSource(Command command)
    {
        command.Arguments.Add(_file);
        command.Options.Add(_at);
    }

    /// <summary>Whether the command changes a cluster, and so must not choose among increments by itself.</summary>
    public bool NeedsTime { get; init; }

    /// <summary>Whether the command reads the records, for which it must keep a copy of a pipe.</summary>
    public bool NeedsRecords { get; init; } = true;

    /// <summary>Set if it has chosen by a time among the automatic backups, which other hosts may continue.</summary>
    public (string Directory, long AskedMs)? Automatic { get; private set; }

    /// <summary>Returns the files of the restore point.</summary>
    /// <exception cref="UsageException">There is no such restore point.</exception>
    public PointFiles Find(
        ParseResult parse, CtlContext context, bool needsOneCluster = false, BackupClock? clock = null)
    {
        var (path, at) = (SnapshotPath.Of(parse.GetRequiredValue(_file)), parse.GetValue(_at));
        if (path != "-" && Directory.Exists(path))
        {
            var choice = new RestorePointChoice(path, at, clock, context);
            var (chain, point) = choice.Choose(NeedsTime, needsOneCluster);
            if (choice.IsAutomatic) Automatic = (path, choice.AskedMs);
            return Files(chain, point, problem => BrokenChain.Error(problem, chain, point, context.Interrupted));
        }

        if (at is not null) throw new UsageException($"--at needs a directory, but '{path}' does not exist, or is a file");
        if (NeedsRecords && path.EndsWith(SnapshotDirectory.Suffix, StringComparison.Ordinal) && Directory.Exists(new SnapshotChain(path).IncrementsPath))
            context.Say($"kvctl: the increments of {path} are left out. To include them, name its directory, and add --at");
        if (!File.Exists(path) || ChainFile.Increment(path) is not { } named)
            return new PointFiles(path, [], Broken: null);
        var own = SnapshotChain.Of(named) ?? throw new UsageException(
            $"{path} has only changes: move it into the folder kvd-TIME.increments beside its kvd-TIME.snapshot");
        return Files(own, named, problem => BrokenChain.Error(problem, usableMs: null));

        static PointFiles Files(SnapshotChain chain, ChainFile point, Func<string, KvException> broken) =>
            File.Exists(chain.SnapshotPath)
                ? new(chain.SnapshotPath, chain.Through(point), broken) : throw broken(chain.Problem!);
    }

    /// <summary>Whether the choice depends on the current time.</summary>
    public bool HasAge(ParseResult parse) => parse.GetValue(_at) is { } at && RestoreTime.AgeMs(at.Trim()) is not null;

    /// <summary>Finds and verifies the restore point.</summary>
    /// <exception cref="KvException">A file is missing, corrupt or incomplete.</exception>
    public async Task<RestorePoint> OpenAsync(ParseResult parse, CtlContext context, bool needsOneCluster = false, BackupClock? clock = null)
    {
        try
        {
            var files = Find(parse, context, needsOneCluster, clock);
            return await VerifyAsync(files, Open(files.Snapshot, context), context);
        }
        catch (KvException failure) when (NeedsRecords)
        {
            throw new KvException(failure.Code, failure.Message, Outcome.NotApplied) { Advice = failure.Advice };
        }
    }

    /// <exception cref="UsageException">It cannot be opened.</exception>
    public static Stream Open(string name, CtlContext context) => name != "-" ? SnapshotPath.Open(name)
        : !context.Streams.InIsTerminal ? context.Streams.OpenInput()
        : throw new UsageException("standard input is a terminal: pipe a snapshot into this command, or name a file");

    /// <summary>Verifies a snapshot and its increments, and shows the progress. It takes over the stream.</summary>
    public async Task<RestorePoint> VerifyAsync(PointFiles files, Stream input, CtlContext context)
    {
        var (name, increments, position) = (files.Snapshot, files.Increments, 0L);
        try
        {
            // Standard input may be a file whose offset is not 0.
            if (NeedsRecords && (name == "-" || !input.CanSeek)) input = new RewindablePipe(input, SnapshotPath.TemporaryDirectory(context));
            double? length = input.CanSeek ? input.Length + increments.Sum(file => file.Bytes) : null;
            using var progress = ProgressBar.Logged(
                context, "verifying", () => (Interlocked.Read(ref position), Interlocked.Read(ref position) / length));

            // A read of a pipe does not notice an interruption, so that thread is left behind.
            return await Task.Run(() => Extend(new RestorePoint(name, input, Advance), increments, Advance)).WaitAsync(context.Interrupted);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            await input.DisposeAsync();
            if (e is not SnapshotException) throw;
            if (SnapshotDirectory.IsChainFile(name)) CorruptionMark.Update(name, isCorrupt: true);
            if (files.Broken is { } broken) throw broken($"{name}: {e.Message}");
            throw new KvException(KvError.BadFile, $"{SnapshotPath.Spoken(name)}: {e.Message}")
            {
                Advice = !NeedsRecords ? "" : "nothing was changed" + (name == "-" ? "; check the command that writes into the pipe" : ""),
            };
        }

        void Advance(long at)
        {
            context.Interrupted.ThrowIfCancellationRequested();
            Interlocked.Exchange(ref position, at);
        }
    }

    private static RestorePoint Extend(RestorePoint point, ChainFile[] increments, Action<long> progress)
    {
        if (SnapshotDirectory.IsChainFile(point.Name)) CorruptionMark.Update(point.Name, isCorrupt: false);
        foreach (var file in increments)
        {
            if (SnapshotChain.ProblemOf(file, point.Increments + 1) is { } problem)
                throw BrokenChain.Error(problem, point.End.TimeMs);
            try
            {
                point.Add(file, () => InputFile.OpenRead(file.Path), progress);
                CorruptionMark.Update(file.Path, isCorrupt: false);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                if (e is SnapshotException) CorruptionMark.Update(file.Path, isCorrupt: true);
                throw BrokenChain.Error($"{file.Path}: {e.Message}", point.End.TimeMs);
            }
        }

        return point;
    }
}
