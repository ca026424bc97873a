using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>
/// Brings the newest topology document to every member. The nodes with a replica of its record see the record change. All nodes say once a second which
/// version they have, and a node with an older one asks for the newer. No request of a user waits for that.
/// </summary>
/// <param name="context">Of the node.</param>
/// <param name="heartbeats">Of the node.</param>
/// <param name="replicaMap">Of the node.</param>
/// <param name="run">Runs something on a thread that may wait for the disk.</param>
/// <param name="fatal">Ends this node.</param>
internal sealed class TopologyGossip(NodeContext context, Heartbeats heartbeats, ReplicaMap replicaMap, Action<Action> run, Action<Exception> fatal)
{
    /// <summary>A node that has not answered after this time may be down, so another one is asked.</summary>
    private const long TimeoutNs = 1_000_000_000;

    private long _nextNs;
    private NodeId _asked;
    private string _refusal = "";

    /// <summary>Called with each document that is newer than this node's. It must write the document to the disk before the node uses it.</summary>
    public Action<Topology>? Learned { get; set; }

    public void Register(NodeServices services)
    {
        services.EveryHeartbeat(RequestIfBehind);
        services.Handle([PeerFrame.DocumentRequest, PeerFrame.Topology], (from, type, _, body) => Receive(from, type, body));
    }

    /// <summary>The record may be newer than what this node acts on. Any thread.</summary>
    public void LookAtRecord() => run(() =>
    {
        try
        {
            if (replicaMap.Find(TopologyRecord.Partition) is { } held && TopologyRecord.Read(held.Store) is var (topology, _) && topology.Replaces(context.Topology)) Learn(topology);
        }
        catch (TopologyException refused)
        {
            Refuse("the record of the topology", refused);
        }
        catch (Exception trouble) when (trouble is CorruptionException or DiskException)
        {
            context.Log.Warn($"the record of the topology cannot be read here, so other nodes are asked for it: {trouble.Message}");
        }
    });

    /// <summary>Sends this node's document. Any thread.</summary>
    public void Tell(NodeId peer) => context.Transport.TrySend(peer, PeerLane.Log, PeerFrame.Topology, 0, context.Topology.Encode());

    private void RequestIfBehind()
    {
        var now = context.Clock.BootTimeNs;
        if (now < _nextNs) return;
        var version = context.Topology.Version;
        var newer = heartbeats.Peers.Where(peer => peer.Report?.TopologyVersion > version).Select(peer => peer.Id).ToList();
        if (newer.Count == 0) return;

        // Another node than the last time, if there is one, because the last one may not answer.
        _asked = newer.Find(peer => peer.CompareTo(_asked) > 0) is { IsNone: false } next ? next : newer[0];
        _nextNs = now + TimeoutNs;
        context.Transport.TrySend(_asked, PeerLane.Log, PeerFrame.DocumentRequest, 0, default);
    }

    /// <summary>A peer asks for this node's document, or sends its own. Any thread.</summary>
    private void Receive(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.DocumentRequest)
        {
            Tell(from);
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
    /// This node goes on with the document that it has, unless the cluster takes no such release any more. It says so once, although it gets the other one
    /// again and again.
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
            context.Log.Warn($"the newest topology could not be written, and will be asked for again: {full.Message}");
        }
    }
}
