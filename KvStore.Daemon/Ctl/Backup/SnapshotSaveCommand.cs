using System.CommandLine;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot save PATH`: copies all records of the cluster into a file, while the cluster keeps running.</summary>
internal sealed class SnapshotSaveCommand : CtlCommand
{
    private const string Unfinished = "a restore has not finished, so the cluster may have only a part of its data";

    private readonly Argument<string> _path =
        Symbols.Operand("PATH", "the file to create, a directory in which to create a timestamped file, or - for standard output");
    private readonly Option<long?> _keep = Symbols.Number("--keep", "N", "after saving, delete all but the N newest snapshots in the directory", 1, 10_000);
    private readonly Option<bool> _incremental =
        Symbols.Flag("--incremental", "save only the changes since the newest backup in the directory");
    private readonly Option<bool> _strict = Symbols.Flag("--strict",
        "fail rather than save the partitions at different moments");
    private readonly Option<bool> _noPause = Symbols.Flag("--no-pause",
        "do not pause writes; the partitions are then saved at different moments");

    public SnapshotSaveCommand() : base("save", "back up the running cluster to a snapshot file", "kvctl snapshot save before-upgrade.snapshot")
    {
        Arguments.Add(_path);
        AddOptions(_keep, _incremental, _strict, _noPause);
        Exclusive(_strict, _noPause);
        Exclusive(_keep, _incremental);
    }

    public override string Details =>
        "Writes pause briefly, so that all partitions are saved as of one moment. If that fails, each is saved at "
        + "a moment of its own, and the exit status is 10. "
        + "--keep also deletes the --incremental files of each deleted snapshot.";

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_path));
        var (keep, isIncremental) = (parse.GetValue(_keep), parse.GetValue(_incremental));
        var policy = parse.GetValue(_strict) ? CutPolicy.Required : parse.GetValue(_noPause) ? CutPolicy.Skipped : CutPolicy.Preferred;
        try
        {
            if (path != "-" && Directory.Exists(path)) return await SaveToDirectoryAsync(path, isIncremental, keep, policy, context);
            if (keep is not null || isIncremental)
                throw new UsageException($"{(isIncremental ? "--incremental" : "--keep")} needs a directory, but '{path}' does not exist, or is a file");
            return path == "-" ? await SaveToOutputAsync(policy, context) : await SaveToFileAsync(path, policy, context);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return context.Fail(new RequestError(KvError.BadFile, e.Message, Outcome.None));
        }
    }

    /// <summary>A backup of several moments is kept, because it is better than none. But it is no success.</summary>
    public static int StatusOf(SnapshotDocument saved, CutPolicy policy) =>
        saved.End.IsConsistent || policy == CutPolicy.Skipped ? ExitCode.Done : ExitCode.Partial;

    private static async Task<int> SaveToFileAsync(string path, CutPolicy policy, CtlContext context)
    {
        if (Path.Exists(path))
            throw new IOException($"'{path}' exists already: name another file, or - for standard output");
        using var file = new CompleteFile(path);
        await using var client = await ConnectAsync(context);
        var code = WarnOfRestore(client, context);
        var save = await SnapshotSave.OfAsync(client, policy, context);
        var saved = await save.RunAsync(path, file);
        file.Complete();
        context.Print(saved.Json(), saved.Text(withPause: true));
        return code == ExitCode.Done ? StatusOf(saved, policy) : code;
    }

    private static async Task<int> SaveToDirectoryAsync(string directory, bool isIncremental, long? keep, CutPolicy policy, CtlContext context)
    {
        await using var client =
            await (isIncremental ? ConnectForIncrementAsync(directory, context) : ConnectAsync(context));
        RequireFinishedRestore(client);
        ServiceUser.AssumeFor(directory);
        var save = new DirectorySave(directory, await SnapshotSave.OfAsync(client, policy, context), context);
        var saved = await (isIncremental ? save.IncrementAsync() : save.SnapshotAsync());
        foreach (var chain in SnapshotDirectory.Chains(directory).Where(chain => chain.BeganMs > (long)saved.End.EndedAtMs))
            context.Say($"kvctl: {chain.SnapshotPath} is dated in the future: correct the clocks, or move that file");
        if (keep is { } most)
            saved = saved with { Deleted = new ChainPruning(saved.File, saved.Head, context.Say).Run((int)most) };
        context.Print(saved.Json(), saved.Text(withPause: true));
        return StatusOf(saved, policy);
    }

    /// <summary>
    /// Connects to the cluster. After a failure, it still creates the lock file. That file tells the local node to
    /// expect increments, and to report that they are missing.
    /// </summary>
    private static async Task<KvClient> ConnectForIncrementAsync(string directory, CtlContext context)
    {
        try
        {
            return await ConnectAsync(context, awaitsMerges: false);
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            ServiceUser.AssumeFor(directory);
            IncrementLock.Touch(directory);
            throw;
        }
    }

    /// <summary>Returns the exit status of a successful save.</summary>
    private static int WarnOfRestore(KvClient client, CtlContext context)
    {
        if (!client.KnownTopology!.Restore.IsRunning) return ExitCode.Done;
        context.Say($"kvctl: {Unfinished}");
        return ExitCode.Partial;
    }

    /// <summary>A part of the data must not become the newest snapshot of a directory, nor push out whole ones.</summary>
    private static void RequireFinishedRestore(KvClient client)
    {
        if (!client.KnownTopology!.Restore.IsRunning) return;
        throw new KvException(KvError.ConditionFailed, Unfinished)
        {
            Advice = "wait for the restore, or repeat it with --merge --tokens. To save this state anyway, name a file",
        };
    }

    private static async Task<int> SaveToOutputAsync(CutPolicy policy, CtlContext context)
    {
        if (context.Streams.OutIsTerminal) throw new UsageException("standard output is a terminal: pipe the snapshot into a command, or name a file");
        if (context.Settings.Json) throw new UsageException("--json and - cannot be used together, because the snapshot takes standard output");
        context = ApartFromOutput(context);
        await using var client = await ConnectAsync(context);
        try
        {
            var code = WarnOfRestore(client, context);
            var save = await SnapshotSave.OfAsync(client, policy, context);
            var saved = await save.RunAsync(context.Streams.Out);
            await context.Streams.Out.FlushAsync(context.Interrupted);
            await context.Streams.Error.WriteAsync(saved.Text(withPause: true));
            return code == ExitCode.Done ? StatusOf(saved, policy) : code;
        }
        catch (OutputClosedException closed)
        {
            // For other commands a reader that leaves is no failure. Here the backup is missing.
            throw new IOException("the reader of standard output has closed it, so the snapshot is incomplete", closed);
        }
    }

    /// <summary>Returns a context without messages if they would get into the snapshot, as after 2>&amp;1.</summary>
    private static CtlContext ApartFromOutput(CtlContext context)
    {
        const string NotEmpty = "standard output is a file that has other bytes already, so it cannot be restored: "
            + "use > and not >>, and keep messages out of it";
        if (context.Streams.StatusOf(1) is not { } output) return context;
        if (output.Bytes > 0) throw new UsageException(NotEmpty);
        if (output.Name != context.Streams.StatusOf(2)?.Name) return context;
        var silent = context.Streams with { Error = TextWriter.Null };
        return new CtlContext(silent, context.Settings, endsUnread: true, context.Interrupted);
    }

    /// <summary>Connects with retries, because the nightly job is unattended and must not fail when a node happens to restart.</summary>
    private static async Task<KvClient> ConnectAsync(CtlContext context, bool awaitsMerges = true)
    {
        var client = await context.Retry.RunAsync(_ => context.ConnectToAllAsync(), context.Interrupted);
        if (awaitsMerges) await ClusterSurvey.AwaitMergesAsync(client, context);
        return client;
    }
}
