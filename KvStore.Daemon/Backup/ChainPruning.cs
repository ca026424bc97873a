using KvStore.Core.SnapshotFiles;

namespace KvStore.Daemon.Backup;

/// <summary>A snapshot that `save --keep` has deleted, and the number of its increments.</summary>
internal sealed record DeletedChain(string Snapshot, int Increments);

/// <summary>
/// Deletes the oldest chains of a cluster, by the times inside their snapshots. Those of other clusters stay: they may
/// be all that is left of a lost one. Those with a later time than the new one stay too, and do not count: either
/// clock may be the wrong one.
/// </summary>
/// <param name="newest">The snapshot that was just written.</param>
/// <param name="head">Its head.</param>
/// <param name="warn">Gets what stays or does not count, and why.</param>
internal sealed class ChainPruning(string newest, SnapshotHead head, Action<string> warn)
{
    /// <summary>
    /// Whether it sees only <see cref="AutomaticChains"/>. Otherwise those do not count, so that they push out none of
    /// the operator's.
    /// </summary>
    public bool IsAutomatic { get; init; }

    /// <param name="keep">The number of intact snapshots to keep, including the new one.</param>
    public List<DeletedChain> Run(int keep)
    {
        var older = Older();
        var deleted = new List<DeletedChain>();
        if (older.Count < keep) return deleted;

        // An increment that takes the lock from now on continues the new chain.
        var isContinued = IncrementLock.IsHeld(Path.GetDirectoryName(newest)!);
        var continued = isContinued ? older.MaxBy(entry => entry.Chain.BeganMs).Chain : null;
        var counted = new HashSet<UInt128>();
        foreach (var (chain, id) in older)
        {
            if (counted.Count < keep - 1)
            {
                if (IsAutomatic || !AutomaticChains.Has(chain)) Count(chain, id, counted);
            }
            else if (chain == continued)
            {
                warn($"kvctl: {chain.SnapshotPath} is kept, because an increment is being saved");
            }
            else
            {
                SnapshotDirectory.Delete(
                    chain.SnapshotPath, _ => deleted.Add(Delete(chain, head.ClusterId, warn)), warn);
            }
        }

        return deleted;
    }

    /// <summary>Returns the newest first. A copy has the time of its original, and follows it.</summary>
    private List<(SnapshotChain Chain, UInt128 Id)> Older() =>
    [
        .. from chain in SnapshotDirectory.Chains(Path.GetDirectoryName(newest)!)
           where Path.GetFileName(chain.SnapshotPath) != Path.GetFileName(newest)
           where !IsAutomatic || AutomaticChains.Has(chain)
           let own = SnapshotDirectory.HeadOf(chain.SnapshotPath, warn)
           where own?.ClusterId == head.ClusterId
           where Math.Max(chain.BeganMs, (long)own.BeganAtMs) <= (long)head.BeganAtMs
           orderby own.BeganAtMs descending, Math.Abs(chain.BeganMs - (long)own.BeganAtMs)
           select (chain, own.Id),
    ];

    private void Count(SnapshotChain chain, UInt128 id, HashSet<UInt128> counted)
    {
        var isIntact = ChainFile.TryRead(chain.SnapshotPath, out var problem, SnapshotBlockReader.AllBytes) is not null;
        CorruptionMark.Update(chain.SnapshotPath, !isIntact);
        if (!isIntact) warn($"kvctl: {problem}. It does not count towards --keep");
        else if (!counted.Add(id)) warn($"kvctl: {chain.SnapshotPath} is a copy. It does not count towards --keep");
    }

    /// <summary>The snapshot goes last, so that the next run finds what an interrupted one has left.</summary>
    public static DeletedChain Delete(SnapshotChain chain, UInt128 cluster, Action<string> warn)
    {
        var own = chain.Increments
            .Where(file => SnapshotDirectory.ClusterOf(file.Path, warn) == cluster).ToList();
        foreach (var file in Enumerable.Reverse(own)) DeleteFile(file.Path);
        if (Directory.Exists(chain.IncrementsPath))
        {
            SnapshotDirectory.DeleteLeftovers(chain.IncrementsPath, warn);
            if (!Directory.EnumerateFileSystemEntries(chain.IncrementsPath).Any())
                Directory.Delete(chain.IncrementsPath);
            else
                warn($"kvctl: {chain.IncrementsPath} is kept, because it has other files, too");
        }

        DeleteFile(chain.SnapshotPath);
        File.Delete(chain.SnapshotPath + AutomaticChains.Suffix);
        return new DeletedChain(chain.SnapshotPath, own.Count);
    }

    private static void DeleteFile(string path)
    {
        File.Delete(path);
        CorruptionMark.Update(path, isCorrupt: false);
    }
}
