using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// The durable steps of the <see cref="NodeLifecycle"/>, which also does the locking. A step of several writes first records its intent in one file, so the
/// next start can finish it after a crash.
/// </summary>
internal sealed class MembershipFiles
{
    private readonly KvdConfig _config;
    private readonly NodeOptions _options;
    private readonly IPlatform _platform;
    private readonly IFileSystem _files;
    private readonly string _path;
    private readonly ILogger _log;

    /// <summary>Finishes an interrupted rejoin or forced recovery, and counts this start in the identity file.</summary>
    /// <exception cref="IOException">The directory cannot be read or written.</exception>
    public MembershipFiles(KvdConfig config, NodeOptions options, IPlatform platform, ILogger log)
    {
        (_config, _options, _platform, _files, _path, _log) = (config, options, platform, platform.Files, config.DataDirectory, log);
        DataReset.Finish(_files, _path);
        Origin = platform.ExamineOrigin();
        _ = FinishOrder();
        Identity = NodeIdentity.Open(_files, _path, new Prng(platform.RandomNumber()));
        Cluster = ClusterFile.Read(_files, _path);
        if (Cluster is { Topology.IsRaised: true }) StoreRaisedLevel(Cluster);
    }

    /// <summary>What this start found out about cloning.</summary>
    public OriginFile Origin { get; }

    public NodeIdentity Identity { get; private set; }

    /// <summary>Null until this node is a member of a cluster.</summary>
    public ClusterFile? Cluster { get; private set; }

    public bool HasPendingOrder => ForcedRecoveryOrder.IsPending(_files, _path);

    /// <summary>Returns the id of the member that this directory belongs to.</summary>
    /// <exception cref="KvdStartException">The directory belongs to no member of its cluster.</exception>
    public NodeId FindSelf() => Cluster!.Topology.Members.FirstOrDefault(member => member.Incarnation == Identity.Incarnation)?.Id
        ?? throw new KvdStartException(
            $"{_path} does not belong to a member of cluster {Cluster.Topology.ClusterId:x32}: it was copied, or its identity file is missing or replaced. "
            + "If its data is lost, empty it, then 'sudo kvctl cluster replace' this host on another node, and 'sudo kvctl cluster join' here");

    public void DrawIncarnation() => Identity = Identity.WithNewIncarnation(_files, _path, new Prng(_platform.RandomNumber()));

    /// <summary>Makes this node a member. The cluster file comes first: a crash in between leaves a member, which ignores its pending file.</summary>
    public void Join(ClusterFile cluster)
    {
        cluster.Write(_files, _path);
        _platform.MarkAsOriginal();
        PendingCluster.Remove(_files, _path);
        Cluster = cluster;
    }

    /// <summary>Records that the WAL and the store exist. If a later start misses them, the node has lost acknowledged state.</summary>
    public void MarkHasData() => Identity = Identity.WithData(_files, _path);

    /// <summary>Records that the node has lost acknowledged state, so that it never votes with this directory again.</summary>
    public void MarkStateLost() => Identity = Identity.MarkStateLost(_files, _path);

    public void Adopt(Topology newer)
    {
        var cluster = Cluster! with { Topology = newer };
        cluster.Write(_files, _path);
        foreach (var change in TokenChanges.Between(Cluster!.Topology.Tokens ?? [], newer.Tokens ?? [])) _log.LogInformation(CountedLog.AnyMessage, change);
        Cluster = cluster;
    }

    /// <summary>Sets the WAL and the store aside, and takes the identity of the successor that the cluster file names.</summary>
    public void Reset(ClusterFile next)
    {
        DataReset.Begin(_files, _path, next);
        Identity = NodeIdentity.Peek(_files, _path);
    }

    /// <summary>Returns the replicas of a node that does not run. A corrupt store has none.</summary>
    /// <exception cref="KvException">The store is corrupt, and the last forced recovery relied on it. The next one must not silently give it up.</exception>
    public IReadOnlyList<SurvivingReplica> Survey(string quarantineReason)
    {
        try
        {
            return OfflineReplicas.LookAt(_files, _path);
        }
        catch (CorruptionException corruption)
        {
            if (HasPendingOrder) throw new KvException(KvError.Unavailable, $"{_config.NodeName} is quarantined: {quarantineReason}");
            _log.LogWarning("forced recovery cannot use any data of this node: {Corruption}", corruption.Message);
            return [];
        }
    }

    public void WriteOrder(ForcedRecoveryOrder order) => order.Write(_files, _path);

    /// <summary>Carries out the written order while no node runs. Returns the failure for which the order was withdrawn, or null.</summary>
    /// <exception cref="IOException">The data cannot be used, and the order stays.</exception>
    public IOException? CarryOutOrder()
    {
        var failure = FinishOrder();
        Identity = NodeIdentity.Peek(_files, _path);
        Cluster = ClusterFile.Read(_files, _path);
        return failure;
    }

    /// <summary>Stores the raised level, so that no release below the floor opens what this one writes.</summary>
    private void StoreRaisedLevel(ClusterFile raised)
    {
        try
        {
            raised.Write(_files, _path);
            _log.LogInformation("this directory now needs kvd {Release} or newer", raised.Topology.Level.Release);
        }
        catch (DiskException full) when (full.IsDiskFull)
        {
            _log.LogWarning("the raised feature level is not stored yet: {Reason}", full.Message);
        }
    }

    private IOException? FinishOrder()
    {
        try
        {
            StartReserve.Release(_files, _path);
            ForcedRecoveryOrder.Finish(_files, _path, () => new OfflineReplicas(_files, _path, _options, _platform.CreateScheduler(), _platform.Clock));
            return null;
        }
        catch (IOException e)
        {
            if (!ForcedRecoveryOrder.TryWithdraw(_files, _path, e)) throw;
            _log.LogCritical("forced recovery failed on this node, which continues as before: {Reason}", e.Message);
            return e;
        }
    }
}
