using System.CommandLine;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Commands.Snapshots;

/// <summary>`snapshot save PATH`: copies all records of the cluster into a file, while the cluster keeps running.</summary>
internal sealed class SnapshotSaveCommand : CtlCommand
{
    private static readonly TimeSpan s_timeoutWithNode = TimeSpan.FromSeconds(1);
    private readonly Argument<string> _path = Parameters.Operand("PATH", "the file to create, or a directory in which to create a timestamped file");
    private readonly Option<long?> _keep = Parameters.Number("--keep", "N", "after saving, delete all but the N newest snapshots in the directory", 1, 10_000);

    public SnapshotSaveCommand() : base("save", "back up the running cluster to a snapshot file", "kvctl snapshot save before-upgrade.snapshot")
    {
        Arguments.Add(_path);
        Options.Add(_keep);
    }

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_path));
        var keep = parse.GetValue(_keep);
        var directory = Directory.Exists(path) ? path : null;
        if (keep is not null && directory is null) throw new UsageException($"--keep needs a directory, but '{path}' does not exist, or is a file");
        var name = directory is null ? path : Path.Combine(directory, SnapshotDirectory.NameAt(DateTime.UtcNow));
        (SnapshotHead Head, SnapshotEnd End, long Bytes) saved;
        try
        {
            if (directory is not null) SnapshotDirectory.DeleteLeftovers(directory, context.Say);
            using var file = new CompleteFile(name);
            await using var client = await ConnectAsync(context);
            await ClusterSurvey.AwaitMergesAsync(client, context);
            saved = await SaveAsync(client, file, context);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return context.Fail(new CtlError(KvError.BadFile, e.Message, Outcome.None));
        }

        if (keep is { } most) SnapshotDirectory.Thin(name, saved.Head.ClusterId, (int)most, context.Say);
        context.Print(
            SnapshotDocument.Json(name, saved.Bytes, saved.Head, saved.End, verified: false),
            SnapshotDocument.Text(name, saved.Bytes, saved.Head, saved.End, verified: false));
        return ExitCode.Done;
    }

    /// <summary>Connects with retries, because the nightly job is unattended and must not fail when a node happens to restart.</summary>
    private static Task<KvClient> ConnectAsync(CtlContext context) => context.Retry.RunAsync(_ => context.ConnectToAllAsync(), context.Interrupted);

    private static async Task<(SnapshotHead Head, SnapshotEnd End, long Bytes)> SaveAsync(KvClient client, CompleteFile file, CtlContext context)
    {
        var topology = client.KnownTopology!;
        var head = new SnapshotHead(DrawId(), topology.ClusterId, (ushort)topology.PartitionCount, NowMs(), BuildInfo.Version);
        file.LeaveSpaceFor(await ReserveHereAsync(client, context));
        var writer = new SnapshotWriter(file.Stream, head);
        var export = new ClusterExport(client, head.Partitions, context.Retry, (partition, attempt, number, records) =>
        {
            using var part = new FrameBuffer();
            SnapshotPart.Pack(part, partition, attempt, number, records);
            lock (writer)
            {
                file.CheckSpace();
                writer.Append(part);
            }
        });
        using var progress = new Progress(context, "saving", () => export.Done);
        var partitions = await export.RunAsync(context.Interrupted);
        var end = new SnapshotEnd(NowMs(), partitions);
        writer.Complete(end);
        var bytes = file.Stream.Length;
        file.Complete();
        return (head, end, bytes);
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
}
