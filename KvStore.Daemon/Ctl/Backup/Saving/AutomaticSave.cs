using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>One run of the automatic backups on one host: make room, offer to save, and save if chosen.</summary>
/// <param name="keep">The number of chains to keep. A host that no longer saves keeps them for so many days.</param>
internal sealed class AutomaticSave(string directory, int keep, CtlContext context)
{
    private const long DayMs = 86_400_000;

    /// <summary>Over a day, so that it adds no chain to those of an operator's nightly job.</summary>
    private static readonly TimeSpan s_chainAge = TimeSpan.FromHours(25);

    private readonly SaverMark _mark = new(directory, context.Streams.Time);

    /// <summary>Returns the new file, or null if this host has nothing to save now.</summary>
    /// <exception cref="IOException">The directory cannot take the file.</exception>
    public async Task<SnapshotDocument?> RunAsync()
    {
        var own = await OwnStatusAsync();
        var chains = new AutomaticChains(directory, own?.ClusterId ?? 0, context.Say);
        var wantedBytes = WantedBytes(chains, own);
        Report(chains.GiveWay(IsShort), "to free disk space");

        // A host offers itself even before it has a cluster, so that all members see all offers at their first choice.
        var rank = _mark.HasJustFailed ? SaverRank.Failed
            : IsShort() ? SaverRank.Cramped
            : context.Streams.Environment("REMOTE") is { Length: > 0 } ? SaverRank.Copying
            : SaverRank.Ready;
        _mark.Write(rank);
        if (own is not { State: NodeState.Up } || rank == SaverRank.Failed) return null;
        try
        {
            await using var held = _mark.Hold(rank);
            await using var client = await context.ConnectToAllAsync();
            return await IsChosenAsync(client, own.Node, chains) ? await SaveAsync(client) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _mark.Fail();
            throw;
        }

        bool IsShort() => new DriveInfo(directory).AvailableFreeSpace < wantedBytes;
    }

    /// <summary>Half as much again as an increment must leave, so that old chains go before a save fails.</summary>
    private static long WantedBytes(AutomaticChains chains, StatusReply? own) =>
        (CompleteFile.SpaceFor(own?.ReserveBytes ?? 0) / 2 * 3)
        + (chains.OfCluster() is [.., var newest] ? DirectorySave.SpareBytesFor(newest) : 0);

    /// <summary>Returns null if the local node does not answer.</summary>
    private async Task<StatusReply?> OwnStatusAsync()
    {
        try
        {
            await using var client = await context.ConnectAsync();
            return await client.Admin.StatusAsync(context.Settings.Endpoints[0], cancellation: context.Interrupted);
        }
        catch (KvException down) when (down.Code is not (KvError.Cancelled or KvError.Unauthorized))
        {
            return null;
        }
    }

    private async Task<bool> IsChosenAsync(KvClient client, ushort node, AutomaticChains chains)
    {
        var cluster = await ClusterSurvey.AskAsync(client, context);
        if (cluster.Topology.Restore.IsRunning || SaverChoice.Of(cluster) is not { } saver) return false;
        var report = cluster.Members.First(member => member.Member == saver).Status!.Backup;
        if (!SaverChoice.IsOnHostOf(saver, node, cluster.Topology))
        {
            if (SaverChoice.IsFresh(report) && report.Problem.Length == 0)
                Report(chains.Expire((long)report.TimeMs - (keep * DayMs)), $"because {saver.Name} has newer ones");
            if (chains.OfCluster() is [.., var own] && (long)report.TimeMs > own.LastInOrder.TimeMs)
                new LaterBackup((long)report.TimeMs, saver.Name).Write(directory, cluster.Topology.ClusterId);
            return false;
        }

        // The node may report another directory, in which the operator's own job saves.
        if (report.Rank == SaverRank.None) return false;

        // An empty cluster beside the chains of another one awaits their restore, and must not become the latest.
        var hasOnlyForeign = chains.OfCluster().Length == 0 && SnapshotDirectory.Chains(directory).Length > 0;
        return !hasOnlyForeign || await DataSurvey.HoldsDataAsync(client, context);
    }

    private async Task<SnapshotDocument?> SaveAsync(KvClient client)
    {
        if (IncrementLock.IsHeld(directory)) return null;
        var save = await SnapshotSave.OfAsync(client, CutPolicy.Preferred, context);
        var saved = await new DirectorySave(directory, save, context).IncrementAsync(s_chainAge);
        if (saved.IsIncrement) return saved;
        AutomaticChains.Add(saved.File);
        var pruning = new ChainPruning(saved.File, saved.Head, context.Say) { IsAutomatic = true };
        return saved with { Deleted = pruning.Run(keep) };
    }

    private void Report(List<DeletedChain> deleted, string reason)
    {
        foreach (var chain in deleted)
            context.Say($"kvctl: deleted {chain.Snapshot} and its increments, {reason}");
    }
}
