using System.CommandLine;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Commands.Snapshots;

/// <summary>`snapshot save PATH`: copies all records of the cluster into a file, while the cluster keeps running.</summary>
internal sealed class SnapshotSaveCommand : CtlCommand
{
    private const string Unfinished = "a restore has not finished, so the cluster may have only a part of its data";

    private static readonly TimeSpan s_timeoutWithNode = TimeSpan.FromSeconds(1);
    private readonly Argument<string> _path =
        Parameters.Operand("PATH", "the file to create, a directory in which to create a timestamped file, or - for standard output");
    private readonly Option<long?> _keep = Parameters.Number("--keep", "N", "after saving, delete all but the N newest snapshots in the directory", 1, 10_000);

    public SnapshotSaveCommand() : base("save", "back up the running cluster to a snapshot file", "kvctl snapshot save before-upgrade.snapshot")
    {
        Arguments.Add(_path);
        Options.Add(_keep);
    }

    public override bool NeedsThroughput => true;

    /// <summary>The command warns by itself, once it knows that no message can get into the snapshot.</summary>
    public override bool WarnsOfFallback => false;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_path));
        var keep = parse.GetValue(_keep);
        var directory = path != "-" && Directory.Exists(path) ? path : null;
        if (keep is not null && directory is null) throw new UsageException($"--keep needs a directory, but '{path}' does not exist, or is a file");
        try
        {
            if (path == "-") return await SaveToOutputAsync(context);
            var file = directory is null ? path : Path.Combine(directory, SnapshotDirectory.NameAt(DateTime.UtcNow));
            return await SaveToFileAsync(directory, file, keep, context);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return context.Fail(new RequestError(KvError.BadFile, e.Message, Outcome.None));
        }
    }

    private static async Task<int> SaveToFileAsync(string? directory, string path, long? keep, CtlContext context)
    {
        if (Path.Exists(path))
            throw new IOException($"'{path}' exists already: name another file, or - for standard output");
        if (directory is not null) SnapshotDirectory.DeleteLeftovers(directory, context.Say);
        Saved saved;
        using (var file = new CompleteFile(path))
        {
            await using var client = await ConnectAsync(context);
            if (directory is not null) RequireFinishedRestore(client);
            file.LeaveSpaceFor(await ReserveHereAsync(client, context));
            saved = await SaveAsync(client, file.Stream, file.CheckSpace, context);
            file.Complete();
        }

        if (keep is { } most) SnapshotDirectory.Thin(path, saved.Head.ClusterId, (int)most, context.Say);
        context.Print(SnapshotDocument.Json(path, saved.Bytes, saved.Head, saved.End, verified: false, saved.Tokens), saved.Text(path));
        return saved.Code;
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

    private static async Task<int> SaveToOutputAsync(CtlContext context)
    {
        if (context.Streams.OutIsTerminal) throw new UsageException("standard output is a terminal: pipe the snapshot into a command, or name a file");
        if (context.Settings.Json) throw new UsageException("--json and - cannot be used together, because the snapshot takes standard output");
        context = ApartFromOutput(context);
        await using var client = await ConnectAsync(context);
        try
        {
            var saved = await SaveAsync(client, context.Streams.Out, beforePart: () => { }, context);
            await context.Streams.Out.FlushAsync(context.Interrupted);
            await context.Streams.Error.WriteAsync(saved.Text("standard output"));
            return saved.Code;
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
        if (output.Name != context.Streams.StatusOf(2)?.Name)
        {
            if (output.Bytes > 0) context.Say($"kvctl: {NotEmpty}");
            return context;
        }

        if (output.Bytes > 0) throw new UsageException(NotEmpty);
        var silent = context.Streams with { Error = TextWriter.Null };
        return new CtlContext(silent, context.Settings, endsUnread: true, context.Interrupted);
    }

    /// <summary>Connects with retries, because the nightly job is unattended and must not fail when a node happens to restart.</summary>
    private static async Task<KvClient> ConnectAsync(CtlContext context)
    {
        GlobalOptions.WarnOfFallback(context);
        var client = await context.Retry.RunAsync(_ => context.ConnectToAllAsync(), context.Interrupted);
        await ClusterSurvey.AwaitMergesAsync(client, context);
        return client;
    }

    private static async Task<Saved> SaveAsync(KvClient client, Stream output, Action beforePart, CtlContext context)
    {
        var topology = client.KnownTopology!;
        if (topology.Restore.IsRunning) context.Say($"kvctl: {Unfinished}");
        var head = new SnapshotHead(DrawId(), topology.ClusterId, (ushort)topology.PartitionCount, NowMs(), BuildInfo.Version);
        var writer = new SnapshotWriter(output, head);
        var export = new ClusterExport(client, head.Partitions, context.Retry, (partition, attempt, number, records) =>
        {
            using var part = new FrameBuffer();
            SnapshotPart.Pack(part, partition, attempt, number, records);
            lock (writer)
            {
                beforePart();
                writer.Append(part);
            }
        });
        using var progress = new Progress(context, "saving", () => export.Done);
        var partitions = await export.RunAsync(context.Interrupted);
        var tokens = await TokensAsync(client, context);
        if (tokens is not null) writer.AppendTokens(tokens);
        var end = new SnapshotEnd(NowMs(), partitions);
        writer.Complete(end);
        var code = topology.Restore.IsRunning ? ExitCode.Partial : ExitCode.Done;
        return new Saved(head, end, tokens, writer.Position, code);
    }

    /// <summary>Returns null for an open cluster.</summary>
    private static async Task<SnapshotTokens?> TokensAsync(KvClient client, CtlContext context)
    {
        if (client.Credentials is not { Cluster: var key }) return null;
        var known = await context.Retry.RunAsync(async _ => await client.Admin.TokensAsync(cancellation: context.Interrupted), context.Interrupted);
        return new SnapshotTokens(key, known.Tokens);
    }

    /// <summary>The free space that the node on this host needs. 0 if there is none, or it does not say.</summary>
    private static async Task<ulong> ReserveHereAsync(KvClient client, CtlContext context)
    {
        if ((context.Settings.Endpoints.FirstOrDefault(NodeAddress.IsPath) ?? OwnNode.Endpoint()) is var node && !NodeAddress.IsPath(node)) return 0;
        try
        {
            return (await client.Admin.StatusAsync(node, s_timeoutWithNode, context.Interrupted)).ReserveBytes;
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            return 0;
        }
    }

    private static ulong NowMs() => (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    private static UInt128 DrawId() => MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16));

    private sealed record Saved(SnapshotHead Head, SnapshotEnd End, SnapshotTokens? Tokens, long Bytes, int Code)
    {
        public string Text(string name) => SnapshotDocument.Text(name, Bytes, Head, End, verified: false, Tokens);
    }
}
