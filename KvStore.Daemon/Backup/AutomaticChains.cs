namespace KvStore.Daemon.Backup;

/// <summary>
/// The chains of one cluster that `snapshot auto` has begun, and so may delete. Each has the empty file
/// `NAME.snapshot.auto`. An operator's chains stay, and so do those of other clusters, which may be all that is left
/// of a lost one.
/// </summary>
/// <param name="warn">Gets what cannot be deleted, and why.</param>
internal sealed class AutomaticChains(string directory, UInt128 cluster, Action<string> warn)
{
    public const string Suffix = ".auto";

    public static bool Has(SnapshotChain chain) => File.Exists(chain.SnapshotPath + Suffix);

    public static void Add(string snapshot) => new FileStream(snapshot + Suffix, FileMode.CreateNew).Dispose();

    /// <summary>Returns all chains of the cluster, the operator's too, oldest first.</summary>
    public SnapshotChain[] OfCluster() => Array.FindAll(
        SnapshotDirectory.Chains(directory),
        chain => SnapshotDirectory.ClusterOf(chain.SnapshotPath, warn: _ => { }) == cluster);

    /// <summary>
    /// Deletes the oldest chains while space is short. The newest chain that passes a verification stays, with all
    /// later ones.
    /// </summary>
    public List<DeletedChain> GiveWay(Func<bool> isShort)
    {
        var chains = OfCluster();
        if (!isShort() || !chains.SkipLast(1).Any(Has)) return [];
        var good = Array.FindLastIndex(chains, IsIntact);
        return Delete(chains.Take(good).Where(Has).TakeWhile(_ => isShort()));
    }

    /// <summary>Deletes the chains that ended before a time. Call it only if another host has a newer one.</summary>
    public List<DeletedChain> Expire(long beforeMs) =>
        Delete(OfCluster().Where(chain => Has(chain) && chain.Files.Max(file => file.TimeMs) < beforeMs));

    private static bool IsIntact(SnapshotChain chain) =>
        chain.Inspect(FileSummary.Of).Problem is null && chain.FindCorrupt(turn: 0, isSuspect: _ => true) is null;

    private List<DeletedChain> Delete(IEnumerable<SnapshotChain> chains)
    {
        var deleted = new List<DeletedChain>();
        foreach (var chain in chains)
            SnapshotDirectory.Delete(
                chain.SnapshotPath, _ => deleted.Add(ChainPruning.Delete(chain, cluster, warn)), warn);
        return deleted;
    }
}
