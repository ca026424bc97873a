using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Daemon.Diagnostics;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Sends the cluster the fast writes that only the WALs of previous members on this host may have, and then deletes their files. Every step can be repeated,
/// because each partition records how far it has merged a member's writes.
/// </summary>
internal sealed class OldWalHandoff : IDisposable
{
    /// <summary>A Raft snapshot that lacks disk space here waits at most this long for the old files to be deleted.</summary>
    private static readonly TimeSpan s_deleteInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    private readonly IPlatform _platform;
    private readonly string _directory;
    private readonly ILogger _log;
    private readonly Action _deleteOldFiles;
    private readonly HashSet<string> _begun = [];
    private readonly CancellationTokenSource _stop = new();
    private int _inFlight;

    /// <param name="deleteOldFiles">Calls <see cref="DeleteOldFiles"/> if a node runs.</param>
    public OldWalHandoff(IPlatform platform, string directory, ILogger log, Action deleteOldFiles)
    {
        (_platform, _directory, _log, _deleteOldFiles) = (platform, directory, log, deleteOldFiles);
        _ = DeletePeriodicallyAsync();
    }

    /// <summary>The time after which an unreadable WAL is tried again.</summary>
    public TimeSpan ReadAgainAfter { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Begins to hand over old WALs, and deletes the old files that are no longer needed. One thread at a time calls this: when the node starts, when its
    /// topology changes, and periodically.
    /// </summary>
    public void DeleteOldFiles(KvNode node, ClusterFile cluster)
    {
        try
        {
            var wals = DataReset.OldWals(_platform.Files, _directory).Where(_begun.Add).ToList();
            if (wals.Count > 0) _ = HandOverAndDeleteAsync(wals, cluster, node.Counters);
            DataReset.DeleteOldFiles(_platform.Files, _directory, node.Topology, node.Topology.Find(node.Self)!,
                areLogsNeeded: Volatile.Read(ref _inFlight) > 0);
        }
        catch (DiskException e)
        {
            _log.LogInformation("cannot delete the previous member's files yet: {Reason}", e.Message);
        }
    }

    /// <summary>
    /// Hands over all WALs of a removed node, which must be closed. Returns the version of the cluster's topology when the cluster has their writes, and
    /// does not return while a WAL is unreadable.
    /// </summary>
    /// <exception cref="OperationCanceledException">The object was disposed.</exception>
    public Task<ulong> HandOverAllAsync(ClusterFile cluster) =>
        HandOverAsync(["", .. DataReset.OldWals(_platform.Files, _directory)], cluster, counters: null);

    /// <summary>
    /// Shows a member the starts that this removed node has admitted. Returns why this node has to keep its data, or null. Does not return before a member
    /// has answered.
    /// </summary>
    /// <exception cref="OperationCanceledException">The object was disposed.</exception>
    public async Task<string?> FindOldCopyAsync(NodeId self, ClusterFile cluster)
    {
        for (; ; await _platform.DelayAsync(s_retryInterval, _stop.Token))
        {
            try
            {
                var witness = new RemovedWitness(_platform.Files, _directory, new NodeLogger(_log));
                var (member, _) = await NewestTopologyAsync(self, cluster);
                return witness.ReasonToKeepData(await AskAsync(member, PeerFrame.CompareStarts, witness.Encode(), answer => answer.ToArray(), cluster));
            }
            catch (Exception e) when (e is KvException or DiskException or WireException && !_stop.IsCancellationRequested)
            {
                _log.LogWarning("this node cannot check yet whether the cluster lacks any of its writes: {Reason}", e.Message);
            }
        }
    }

    public void Dispose() => _stop.Cancel();

    private async Task DeletePeriodicallyAsync()
    {
        while (true)
        {
            await _platform.DelayAsync(s_deleteInterval, _stop.Token);
            _deleteOldFiles();
        }
    }

    private async Task HandOverAndDeleteAsync(List<string> wals, ClusterFile cluster, NodeCounters counters)
    {
        Interlocked.Increment(ref _inFlight);
        await HandOverAsync(wals, cluster, counters);
        Interlocked.Decrement(ref _inFlight);
        _deleteOldFiles();
    }

    /// <summary>Returns the version of the cluster's topology when the cluster has the writes of all these WALs.</summary>
    /// <param name="wals">The prefixes of their file names.</param>
    private async Task<ulong> HandOverAsync(IEnumerable<string> wals, ClusterFile cluster, NodeCounters? counters)
    {
        var (left, version) = (new Queue<string>(wals), 0UL);
        while (left.TryDequeue(out var prefix))
        {
            // The number of writes is unknown until the WAL has been read, so it counts as one.
            counters?.AddDetached(1, 0);
            OldWalWrites? writes = null;
            try
            {
                _stop.Token.ThrowIfCancellationRequested();
                await _platform.RunAsync(() => writes = OldWalWrites.Read(_platform.Files, Path.Combine(_directory, DataDirectoryInspection.LogName), prefix));
            }
            catch (Exception unreadable) when (unreadable is IOException or WalRefusedException)
            {
                _log.LogError("cannot read the previous member's WAL: {Reason}. Its fast writes are not merged yet; retrying in 1 min", unreadable.Message);
                left.Enqueue(prefix);
                await _platform.DelayAsync(ReadAgainAfter, _stop.Token);
                continue;
            }
            finally
            {
                counters?.AddDetached(-1, 0);
            }

            version = await HandOverAsync(writes!, cluster, counters);
        }

        return version;
    }

    /// <param name="counters">The counters of the running node, which reports these writes as its own.</param>
    private async Task<ulong> HandOverAsync(OldWalWrites writes, ClusterFile cluster, NodeCounters? counters)
    {
        if (writes.Corruption is { } corruption)
            _log.LogWarning("the previous member's WAL is corrupt. Fast writes in those parts are lost, unless other nodes have them: {Where}", corruption);
        if (writes.Count > 0) _log.LogInformation("{Count} fast writes that only this host may have are handed to the cluster", writes.Count);
        var (counted, version) = ((Count: 0, Bytes: 0L), 0UL);
        try
        {
            Count(writes.Count, writes.Bytes, writes.Oldest);
            while ((version = await TrySendAsync(writes, cluster)) == 0)
            {
                Count(writes.Count, writes.Bytes, writes.Oldest);
                await _platform.DelayAsync(s_retryInterval, _stop.Token);
            }
        }
        finally
        {
            // The writes are merged, or the WAL is read again later.
            Count(0, 0, 0);
        }

        if (writes.Lost > 0)
            _log.LogError("{Count} fast writes of the previous member's WAL are unreadable, and lost unless other nodes have them", writes.Lost);
        else if (writes.Corruption is not null) _log.LogInformation("the cluster has the readable fast writes of the previous member's WAL");
        else _log.LogInformation("the cluster has all fast writes of the previous member's WAL");
        return version;

        void Count(int count, long bytes, ulong oldest)
        {
            if (counters is null) return;
            counters.AddDetached(count - counted.Count, bytes - counted.Bytes);
            counters.OldestOldWalWrite = oldest;
            counted = (count, bytes);
        }
    }

    /// <summary>Returns the version of the cluster's topology if the cluster has all writes and knows it, and otherwise 0.</summary>
    private async Task<ulong> TrySendAsync(OldWalWrites writes, ClusterFile cluster)
    {
        try
        {
            var (member, topology) = await NewestTopologyAsync(writes.Node, cluster);
            await SendAsync(writes, topology, cluster);
            if (writes.Count > 0) return 0;

            // The GC horizon no longer has to wait for the previous member. A WAL without an intact segment header names no member.
            if (!writes.Node.IsNone) await _platform.Members.ChangeAsync(member, new ChangeRequest.Forget(writes.Node.Value), s_timeout, cluster, _stop.Token);
            return topology.Version;
        }
        catch (Exception e) when (e is KvException or DiskException && !_stop.IsCancellationRequested)
        {
            _log.LogWarning("the cluster still waits for the previous member's WAL ({Count} fast writes): {Reason}", writes.Count, e.Message);
            return 0;
        }
    }

    /// <summary>Sends each partition's writes to its primary, as long as the primary merges them at once.</summary>
    /// <exception cref="KvException">A primary refuses, or does not answer.</exception>
    private async Task SendAsync(OldWalWrites writes, TopologyReply topology, ClusterFile cluster)
    {
        foreach (var partition in writes.Partitions)
        {
            if (topology.Members.FirstOrDefault(member => member.Node == topology.Leaders[partition.Value]) is not { } primary) continue;
            while (writes.Next(partition) is var (message, through))
            {
                var batch = new OldWalBatch(writes.Node, through, message);
                var merged = await AskAsync(primary.Address, PeerFrame.OldWalMerge, batch.Encode(), OldWalBatch.DecodeReply, cluster);
                writes.OnMerged(partition, merged);
                if (merged < through) break;
            }
        }
    }

    /// <summary>Returns the newest topology, and the address of a member that has it. The members may have changed while this host was off.</summary>
    private async Task<(string Member, TopologyReply Topology)> NewestTopologyAsync(NodeId former, ClusterFile cluster)
    {
        var answers = await Task.WhenAll(cluster.Topology.Members.Where(member => member.Id != former).Select(async member =>
        {
            try
            {
                return (member.Address, Topology: await _platform.Members.TopologyAsync(member.Address, s_timeout, cluster, _stop.Token));
            }
            catch (KvException) when (!_stop.IsCancellationRequested)
            {
                return (member.Address, Topology: (TopologyReply?)null);
            }
        }));
        var (address, newest) = answers.MaxBy(answer => answer.Topology?.Version ?? 0);
        return (address, newest ?? throw new KvException(KvError.Unreachable, "no other member answers"));
    }

    private Task<T> AskAsync<T>(string address, PeerFrame type, byte[] payload, Func<ReadOnlySpan<byte>, T> decode, ClusterFile cluster) =>
        _platform.Members.AskSignedAsync(address, type, payload, decode, s_timeout, cluster, _stop.Token);
}
