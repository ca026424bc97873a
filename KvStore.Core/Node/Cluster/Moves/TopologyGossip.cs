using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>
/// Spreads the newest topology to every member. Nodes with a replica of the topology record see it change. Every node reports its version once a second, and a
/// node with an older one asks for the newer. No client request waits for this.
/// </summary>
/// <param name="run">Runs work on a thread that may block on the disk.</param>
/// <param name="fatal">Takes this node out of the cluster.</param>
internal sealed class TopologyGossip(NodeContext context, Heartbeats heartbeats, ReplicaMap replicaMap, Action<Action> run, Action<Exception> fatal)
{
    /// <summary>A node that has not answered after this time may be down, so another one is asked.</summary>
    private const long TimeoutNs = 1_000_000_000;

    private long _nextNs;
    private NodeId _asked;
    private string _refusal = "";

    /// <summary>Called with each topology that is newer than this node's. It must make the topology durable before the node uses it.</summary>
    public Action<Topology>? Learned { get; set; }

    public void Register(NodeServices services)
    {
        services.EveryHeartbeat(RequestIfBehind);
        services.Handle([PeerFrame.TopologyRequest, PeerFrame.Topology], (from, type, _, body) => Receive(from, type, body));
    }

    /// <summary>Checks whether the local topology record is newer than the adopted topology. Any thread.</summary>
    public void CheckRecord() => run(() =>
    {
        try
        {
            if (replicaMap.Find(TopologyRecord.Partition) is { } held && TopologyRecord.Read(held.Store) is var (topology, _)
                && topology.Replaces(context.Topology))
            {
                Learn(topology);
            }
        }
        catch (TopologyException refused)
        {
            Refuse("the local topology record", refused);
        }
        catch (Exception failure) when (failure is CorruptionException or DiskException)
        {
            context.Log.Warn($"cannot read the local topology record: {failure.Message}. Asking the peers for it");
        }
    });

    /// <summary>Whether this node has caught up with a majority, and still reaches it. If not, it may lack any change. Any thread.</summary>
    public bool IsConfirmed()
    {
        var topology = context.Topology;
        var confirming = heartbeats.Peers.Count(
            peer => peer.Alive && (peer.HasConfirmedTopology || peer.Report?.TopologyVersion <= topology.Version));
        return 2 * (1 + confirming) > topology.Members.Count(member => !member.IsVacant && member.TakesReplicas);
    }

    /// <summary>Sends this node's topology to a peer. Any thread.</summary>
    public void SendTo(NodeId peer) => context.Transport.TrySend(peer, PeerLane.Log, PeerFrame.Topology, 0, context.Topology.Encode());

    private void RequestIfBehind()
    {
        var now = context.Clock.BootTimeNs;
        if (now < _nextNs) return;
        var version = context.Topology.Version;
        var newer = heartbeats.Peers.Where(peer => peer.Report?.TopologyVersion > version).Select(peer => peer.Id).ToList();
        if (newer.Count == 0) return;

        // This asks a different node than last time if possible, because that one may not answer.
        _asked = newer.Find(peer => peer.CompareTo(_asked) > 0) is { IsNone: false } next ? next : newer[0];
        _nextNs = now + TimeoutNs;
        context.Transport.TrySend(_asked, PeerLane.Log, PeerFrame.TopologyRequest, 0, default);
    }

    /// <summary>Handles a peer's topology, or its request for this node's. Any thread.</summary>
    private void Receive(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.TopologyRequest)
        {
            SendTo(from);
            return;
        }

        try
        {
            var topology = Topology.Decode(body);
            if (topology.Replaces(context.Topology)) run(() => Learn(topology));
        }
        catch (TopologyException refused)
        {
            Refuse($"the topology that {context.NameOf(from)} has", refused);
        }
    }

    /// <summary>
    /// Keeps the current topology, or stops the node if the cluster needs a newer release. The refusal is logged once, although the same topology arrives
    /// repeatedly.
    /// </summary>
    private void Refuse(string what, TopologyException refused)
    {
        if (refused.IsOfNewerLevel) fatal(new NewerReleaseException(refused.Message));
        if (Interlocked.Exchange(ref _refusal, refused.Message) != refused.Message) context.Log.Warn($"{what} is refused: {refused.Message}");
    }

    private void Learn(Topology topology)
    {
        try
        {
            Learned?.Invoke(topology);
        }
        catch (DiskException full) when (full.IsDiskFull || full.IsShortage)
        {
            context.Log.Warn($"cannot write the newest topology: {full.Message}. Retrying");
        }
    }
}
