using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>Whether a snapshot must be of one moment.</summary>
internal enum CutPolicy
{
    Preferred,
    Required,
    Skipped,
}

/// <summary>Writes one snapshot or increment of a cluster.</summary>
internal sealed class SnapshotSave(KvClient client, CutPolicy policy, BackupClock clock, CtlContext context)
{
    private static readonly TimeSpan s_timeoutWithNode = TimeSpan.FromSeconds(1);

    /// <summary>The topology at the start.</summary>
    public TopologyReply Topology { get; } = client.KnownTopology!;

    public BackupClock Clock => clock;

    public static async Task<SnapshotSave> OfAsync(KvClient client, CutPolicy policy, CtlContext context) =>
        new(client, policy, await BackupClock.OfAsync(client, context), context);

    /// <summary>Writes into a file, which the caller then completes.</summary>
    /// <param name="previous">For an increment, the previous file.</param>
    /// <param name="spareBytes">If it is given, even a small file must leave so much space beyond a node's reserve.</param>
    public async Task<SnapshotDocument> RunAsync(string name, CompleteFile file, SnapshotReader? previous = null, long? spareBytes = null)
    {
        file.LeaveSpaceFor(await ReserveHereAsync());
        if (spareBytes is { } spare) file.AlsoLeave(spare);
        return await RunAsync(name, file.Stream, file, previous);
    }

    public Task<SnapshotDocument> RunAsync(Stream pipe) => RunAsync("standard output", pipe, file: null, previous: null);

    private async Task<SnapshotDocument> RunAsync(string name, Stream output, CompleteFile? file, SnapshotReader? previous)
    {
        var id = MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16));
        var head = new SnapshotHead(id, Topology.ClusterId, (ushort)Topology.PartitionCount, (ulong)clock.NowMs, BuildInfo.Version);
        var writer = Begin();
        var export = new ClusterExport(client, head.Partitions, (partition, attempt, number, records) =>
        {
            using var part = new FrameBuffer();
            SnapshotPart.Pack(part, partition, attempt, number, records);
            lock (head)
            {
                file?.CheckSpace();
                writer.Append(part);
            }
        });

        // On a full disk, the save is short or fails. A progress bar would promise what cannot come.
        using var progress =
            file is { IsSpaceLow: true } ? null : ProgressBar.Logged(context, "saving", () => export.Done);

        // A pipe cannot take back the parts of a lost cut. The numbers of the attempts tell them apart.
        var end = await ExportAsync(export, previous?.End, discard: () => writer = file is null ? writer : Begin());
        var tokens = await TokensAsync();
        if (tokens is not null) writer.AppendTokens(tokens);
        var policies = await context.Retry.RunAsync(_ => PolicySurvey.RulesAsync(client, context.Interrupted), context.Interrupted);
        writer.Complete(end = end with { EndedAtMs = (ulong)clock.NowMs, Policies = policies });
        return new SnapshotDocument(name, writer.Position, head, end, tokens) { IsIncrement = previous is not null };

        SnapshotWriter Begin()
        {
            file?.Stream.SetLength(0);
            var begun = new SnapshotWriter(output, head);
            if (previous is not null) begun.Follow(previous.Head.Id);
            return begun;
        }
    }

    private async Task<SnapshotEnd> ExportAsync(ClusterExport export, SnapshotEnd? previous, Action discard)
    {
        var since = previous?.Partitions ?? new SnapshotPartition[Topology.PartitionCount];
        var cut = new ClusterCut(client, export, since, clock, context);
        if (policy != CutPolicy.Skipped)
        {
            if (await cut.TryExportAsync(discard) is { } end) return end with { PauseUs = cut.PauseUs };
            var problem = $"the partitions cannot be saved as of one moment: {cut.Failure}";
            if (policy == CutPolicy.Required)
                throw new KvException(KvError.Unavailable, problem) { Advice = "see 'kvctl cluster status', or leave out --strict" };
            context.Say($"kvctl: {problem}. Each is saved as of a moment of its own");
        }

        var partitions = await export.RunAsync(context.Retry, previous is null ? null : PinAsync, context.Interrupted);
        return new SnapshotEnd(0, partitions) { PauseUs = cut.PauseUs };

        async Task<CutReply> PinAsync(ushort partition)
        {
            var (index, logTime) = (since[partition].Index, since[partition].LogTime);
            var request = new CutRequest(CutAction.Pin, partition, Since: index, SinceLogTime: logTime);
            return await client.Admin.CutAsync(request, timeout: default, context.Interrupted);
        }
    }

    /// <summary>Returns null for an open cluster.</summary>
    private async Task<SnapshotTokens?> TokensAsync()
    {
        if (client.Credentials is not { Cluster: var key }) return null;
        var known = await context.Retry.RunAsync(async _ => await client.Admin.TokensAsync(cancellation: context.Interrupted), context.Interrupted);
        return new SnapshotTokens(key, known.Tokens) { Spent = known.Spent };
    }

    /// <summary>The free space that the node on this host needs. 0 if there is none, or it does not say.</summary>
    private async Task<ulong> ReserveHereAsync()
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
}
