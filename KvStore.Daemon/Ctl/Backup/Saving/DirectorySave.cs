using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>Adds a snapshot or an increment to a directory.</summary>
internal sealed class DirectorySave(string directory, SnapshotSave save, CtlContext context)
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private string NameNow => SnapshotDirectory.NameAt(DateTime.UnixEpoch.AddMilliseconds(save.Clock.NowMs));

    /// <summary>The space that the next snapshot needs before it can delete old chains.</summary>
    public static long SpareBytesFor(SnapshotChain chain) => 2 * new FileInfo(chain.SnapshotPath).Length;

    /// <summary>Begins a new chain.</summary>
    public async Task<SnapshotDocument> SnapshotAsync(long? spareBytes = null)
    {
        SnapshotDirectory.DeleteLeftovers(directory, context.Say);

        // Names have whole seconds. The increments of a deleted snapshot must not count as those of the new one.
        if (Directory.EnumerateFileSystemEntries(directory, Path.ChangeExtension(NameNow, "*")).Any())
            await Task.Delay(TimeSpan.FromSeconds(1), context.Interrupted);
        var path = Path.Combine(directory, NameNow);
        using var file = Create(path);
        var saved = await save.RunAsync(path, file, previous: null, spareBytes);
        file.Complete(path);
        return saved;
    }

    /// <summary>Continues the cluster's newest chain. If that is not possible, it begins a new one.</summary>
    /// <param name="chainAge">If it is given, a chain of this age is not continued.</param>
    public async Task<SnapshotDocument> IncrementAsync(TimeSpan? chainAge = null)
    {
        await using var held = IncrementLock.TryTake(directory) ?? throw new IOException(
            $"another command is saving an increment into '{directory}': "
            + "wait for it, and give each host a directory of its own");
        var chain = SnapshotDirectory.Chains(directory)
            .Where(chain => !save.Clock.IsBehindLog || chain.BeganMs <= save.Clock.NowMs)
            .LastOrDefault(chain => SnapshotDirectory.ClusterOf(chain.SnapshotPath, warn: _ => { }) == save.Topology.ClusterId);
        var until = save.Clock.IsBehindLog ? " up to the present time" : "";
        if (chain is null) return await InsteadAsync($"'{directory}' has no snapshot of this cluster{until}", null);

        if (save.Clock.NowMs - chain.BeganMs >= chainAge?.TotalMilliseconds) return await SnapshotAsync(spareBytes: 0);
        var spareBytes = SpareBytesFor(chain);
        var last = chain.LastInOrder;
        if (save.Clock.IsBehindLog && last.TimeMs > save.Clock.NowMs)
            return await InsteadAsync($"the nodes' clocks have gone back since {last.Path}", spareBytes);
        RequireLater(save.Clock.NowMs, last);
        if ((Verify(chain, last) ?? chain.Inspect(FileSummary.Of).Problem) is { } broken)
            return await InsteadAsync(broken, spareBytes);
        if (ChainFile.TryRead(last.Path, out var problem) is not { } previous) return await InsteadAsync(problem, spareBytes);
        if (previous.End!.Partitions.Count != save.Topology.PartitionCount)
            return await InsteadAsync($"{last.Path} does not belong to its chain", spareBytes);

        Directory.CreateDirectory(chain.IncrementsPath, OwnerOnly | UnixFileMode.UserExecute);
        if (last.Number == 0) CompleteFile.SyncDirectory(directory);
        SnapshotDirectory.DeleteLeftovers(chain.IncrementsPath, context.Say);
        using var file = Create(Path.Combine(chain.IncrementsPath, NameNow));
        var saved = await save.RunAsync("", file, previous, spareBytes);
        var path = Path.Combine(chain.IncrementsPath, ChainFile.NameOf(last.Number + 1, saved.End.TimeMs));
        file.Complete(path);
        return saved with { File = path };
    }

    /// <summary>
    /// The file's name is random until it is complete. On a mount without shared locks, another host may delete it as a
    /// leftover. If that host then used the same name, this one would complete the other's unfinished file.
    /// </summary>
    private static CompleteFile Create(string path) => new(Path.ChangeExtension(path, $"{Random.Shared.NextInt64():x16}"));

    /// <summary>
    /// Verifies the last file, those modified after it, and a slice of the rest. Returns a problem, or null.
    /// </summary>
    private static string? Verify(SnapshotChain chain, ChainFile last)
    {
        var since = File.GetLastWriteTimeUtc(last.Path);
        if (chain.FindCorrupt(last.Number, IsSuspect) is not var (file, failure)) return null;
        if (failure is SnapshotException) CorruptionMark.Update(file.Path, isCorrupt: true);
        return SnapshotChain.ProblemOf(file, failure);

        bool IsSuspect(string path) => File.GetLastWriteTimeUtc(path) >= since;
    }

    /// <summary>With times out of order, --at would choose a restore point that has later writes.</summary>
    private static void RequireLater(long nowMs, ChainFile last)
    {
        if (nowMs >= last.TimeMs) return;
        throw new IOException(
            $"the time is {DocumentWriter.MomentText(nowMs)}, which is before the last restore point, {last.Path}. "
            + "Correct the clocks. If they are right, move the files with later times out of the directory");
    }

    private Task<SnapshotDocument> InsteadAsync(string reason, long? spareBytes)
    {
        context.Say($"kvctl: {reason}, so a full snapshot begins a new chain");
        return SnapshotAsync(spareBytes);
    }
}
