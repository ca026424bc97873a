using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// What former members have left on this host. Fast writes that only their logs may have go to the cluster, and then their files go. Everything
/// here can begin again, because the cluster knows how far it has merged these writes.
/// </summary>
internal sealed class OldWalHandoff : IDisposable
{
    /// <summary>In front of a <see cref="PeerFrame.Former"/> message: u16 node that acknowledged the writes, u64 time of the last one.</summary>
    public const int HeadBytes = 10;

    /// <summary>A copy that finds too little room here waits so long at most for the old files to go.</summary>
    private static readonly TimeSpan s_tidyEvery = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_tryAgainAfter = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ILogger _log;
    private readonly Action _again;
    private readonly Timer _timer;
    private readonly HashSet<string> _begun = [];
    private readonly CancellationTokenSource _stop = new();
    private int _needed;

    /// <param name="again">Calls <see cref="Tidy"/>, if a node runs here.</param>
    public OldWalHandoff(IFileSystem files, string directory, ILogger log, Action again)
    {
        (_files, _directory, _log, _again) = (files, directory, log, again);
        _timer = new Timer(_ => again(), state: null, s_tidyEvery, s_tidyEvery);
    }

    /// <summary>A log that cannot be read is tried again so much later.</summary>
    public TimeSpan ReadAgainAfter { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Deletes what nobody needs any more. Called when a node has begun, when its topology has changed, and now and then. One caller at a time.</summary>
    public void Tidy(KvNode node, ClusterFile cluster)
    {
        try
        {
            var logs = DataReset.FormerLogs(_files, _directory).Where(_begun.Add).ToList();
            if (logs.Count > 0) _ = TidyAfterAsync(logs, cluster, node.Counters);
            DataReset.Tidy(_files, _directory, node.Topology, node.Topology.Find(node.Self)!, areLogsNeeded: Volatile.Read(ref _needed) > 0);
        }
        catch (DiskException e)
        {
            _log.LogInformation("the files of this node's earlier life are still there: {Reason}", e.Message);
        }
    }

    /// <summary>
    /// For a node that was removed from the cluster, and does not run any more: returns when the others have everything that only this host may have. While a
    /// log cannot be read, it does not return.
    /// </summary>
    /// <param name="cluster">As the node knew it last.</param>
    /// <returns>The version of the topology with which they go on.</returns>
    /// <exception cref="OperationCanceledException">Disposed.</exception>
    public Task<ulong> HandOverAllAsync(ClusterFile cluster) => HandOverAsync(["", .. DataReset.FormerLogs(_files, _directory)], cluster, counters: null);

    /// <summary>
    /// For a node that was removed: shows a member the starts that this node has admitted. Returns why this node has to keep its data, or null.
    /// Does not return before a member has answered.
    /// </summary>
    /// <exception cref="OperationCanceledException">Disposed.</exception>
    public async Task<string?> FindRollbackAsync(NodeId self, ClusterFile cluster)
    {
        for (; ; await Task.Delay(s_tryAgainAfter, _stop.Token))
        {
            try
            {
                var witness = new RemovedWitness(_files, _directory, new NodeLogger(_log));
                var question = MemberSignature.Put(cluster, PeerFrame.CompareStarts, witness.Encode());
                var (member, _) = await NewestTopologyAsync(self, cluster);
                return witness.ReasonToKeepData(await AskAsync(cluster, member, (FrameType)PeerFrame.CompareStarts, question, answer => answer.ToArray()));
            }
            catch (KvException refusal) when (refusal.Code == KvError.InvalidRequest)
            {
                // A member of an earlier release does not know the question, and keeps no history of starts.
                return null;
            }
            catch (Exception blockedReason) when (blockedReason is KvException or DiskException or WireException && !_stop.IsCancellationRequested)
            {
                _log.LogWarning("this node cannot check yet whether the cluster lacks any of its writes: {Reason}", blockedReason.Message);
            }
        }
    }

    public void Dispose()
    {
        _timer.Dispose();
        _stop.Cancel();
    }

    private async Task TidyAfterAsync(List<string> logs, ClusterFile cluster, NodeCounters counters)
    {
        Interlocked.Increment(ref _needed);
        await HandOverAsync(logs, cluster, counters);
        Interlocked.Decrement(ref _needed);
        _again();
    }

    /// <summary>Returns when the cluster has the writes of all these logs. One that cannot be read now may be readable later.</summary>
    /// <param name="logs">What stands in front of the names of their files.</param>
    /// <returns>The version of the cluster's topology.</returns>
    private async Task<ulong> HandOverAsync(IEnumerable<string> logs, ClusterFile cluster, NodeCounters? counters)
    {
        var (left, version) = (new Queue<string>(logs), 0UL);
        while (left.TryDequeue(out var prefix))
        {
            // Until the log has been read, it counts as one write, because nobody knows.
            counters?.AddDetached(1, 0);
            OldWalWrites writes;
            try
            {
                writes = await Task.Run(() => OldWalWrites.Read(_files, Path.Combine(_directory, DataDirectoryInspection.LogName), prefix), _stop.Token);
            }
            catch (Exception unreadable) when (unreadable is IOException or WalRefusedException)
            {
                _log.LogError("fast writes that only this host may have wait, because a former log cannot be read: {Reason}", unreadable.Message);
                left.Enqueue(prefix);
                await Task.Delay(ReadAgainAfter, _stop.Token);
                continue;
            }
            finally
            {
                counters?.AddDetached(-1, 0);
            }

            version = await HandOverAsync(writes, cluster, counters);
        }

        return version;
    }

    /// <param name="writes">Of one log.</param>
    /// <param name="counters">Of the node that runs here. The writes count as its own.</param>
    private async Task<ulong> HandOverAsync(OldWalWrites writes, ClusterFile cluster, NodeCounters? counters)
    {
        if (writes.Corruption is { } corruption) _log.LogWarning("fast writes behind a damaged place of a former log are lost, unless others have them: {Damage}", corruption);
        if (writes.Count > 0) _log.LogInformation("{Count} fast writes that only this host may have are handed to the cluster", writes.Count);
        var (counted, version) = ((Count: 0, Bytes: 0L), 0UL);
        try
        {
            Count(writes.Count, writes.Bytes, writes.Oldest);
            while ((version = await TrySendAsync(writes, cluster)) == 0)
            {
                Count(writes.Count, writes.Bytes, writes.Oldest);
                await Task.Delay(s_tryAgainAfter, _stop.Token);
            }
        }
        finally
        {
            // They are merged, or the log is read again later.
            Count(0, 0, 0);
        }

        _log.LogInformation("the cluster has all fast writes of a former log");
        return version;

        void Count(int count, long bytes, ulong oldest)
        {
            if (counters is null) return;
            counters.AddDetached(count - counted.Count, bytes - counted.Bytes);
            counters.OldestFormer = oldest;
            counted = (count, bytes);
        }
    }

    /// <summary>The version of the cluster's topology, when it has all writes, and waits for no others. 0 before that.</summary>
    private async Task<ulong> TrySendAsync(OldWalWrites writes, ClusterFile cluster)
    {
        try
        {
            var (member, topology) = await NewestTopologyAsync(writes.Node, cluster);
            await SendAsync(writes, topology, cluster);
            if (writes.Count > 0) return 0;
            await EndWaitingAsync(writes.Node, member, cluster);
            return topology.Version;
        }
        catch (KvException blockedReason) when (!_stop.IsCancellationRequested)
        {
            _log.LogWarning("the cluster still waits for what a former log may have ({Count} fast writes): {Reason}", writes.Count, blockedReason.Message);
            return 0;
        }
    }

    /// <summary>Sends each partition's writes to its primary, as long as that one merges them at once.</summary>
    /// <exception cref="KvException">Somebody does not answer, or refuses.</exception>
    private async Task SendAsync(OldWalWrites writes, TopologyReply topology, ClusterFile cluster)
    {
        foreach (var partition in writes.Partitions)
        {
            if (topology.Members.FirstOrDefault(member => member.Node == topology.Leaders[partition.Value]) is not { } primary) continue;
            while (writes.Next(partition) is var (message, through))
            {
                var body = new byte[HeadBytes + message.Length];
                BinaryPrimitives.WriteUInt16LittleEndian(body, writes.Node.Value);
                BinaryPrimitives.WriteUInt64LittleEndian(body.AsSpan(2), through);
                message.CopyTo(body, HeadBytes);
                var merged = await AskAsync(cluster, primary.Address, (FrameType)PeerFrame.Former, MemberSignature.Put(cluster, PeerFrame.Former, body), answer => answer.ToArray());
                writes.OnMerged(partition, BinaryPrimitives.ReadUInt64LittleEndian(merged));
                if (BinaryPrimitives.ReadUInt64LittleEndian(merged) < through) break;
            }
        }
    }

    /// <summary>Nothing is left of a former member, so deleted records need not wait for it.</summary>
    /// <param name="member">The address of one that answers.</param>
    /// <exception cref="KvException">Nobody knows it yet.</exception>
    private Task EndWaitingAsync(NodeId former, string member, ClusterFile cluster)
    {
        var change = new ByteBuffer();
        new ChangeRequest.Forget(former.Value).Encode(change);
        return AskAsync(cluster, member, FrameType.ChangeTopology, change.Written.ToArray(), ChangeReply.Decode);
    }

    /// <summary>The members may have changed while this host was off. Also returns the address of the one that has told it.</summary>
    private async Task<(string Member, TopologyReply Topology)> NewestTopologyAsync(NodeId former, ClusterFile cluster)
    {
        var answers = await Task.WhenAll(cluster.Topology.Members.Where(member => member.Id != former).Select(async member =>
        {
            try
            {
                return (member.Address, Topology: await AskAsync(cluster, member.Address, FrameType.Topology, [], TopologyReply.Decode));
            }
            catch (KvException) when (!_stop.IsCancellationRequested)
            {
                return (member.Address, Topology: (TopologyReply?)null);
            }
        }));
        var (address, newest) = answers.MaxBy(answer => answer.Topology?.Version ?? 0);
        return (address, newest ?? throw new KvException(KvError.Unreachable, "no other member answers"));
    }

    private Task<T> AskAsync<T>(ClusterFile cluster, string address, FrameType type, byte[] body, Func<ReadOnlySpan<byte>, T> decode)
        where T : class => MemberClient.AskMemberAsync(address, type, body, decode, s_timeout, cluster, _stop.Token);
}
