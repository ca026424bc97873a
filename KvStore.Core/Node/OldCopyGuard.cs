using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node;

/// <summary>
/// Stands between the network and a node, so that its <see cref="OldCopyDetector"/> sees each connection and each frame
/// first.
/// </summary>
/// <param name="fatal">Takes the node out, a moment after it has stopped taking frames.</param>
internal sealed class OldCopyGuard(KvNode node, Action<Exception> fatal) : IPeerListener
{
    private readonly OldCopyDetector _oldCopies = node.Coordinator.Health.OldCopies;

    public Lsn Recovered => node.Recovered;

    public string? RefusalOf(NodeId peer, ulong boot, Lsn recovered) => _oldCopies.RefusalOf(peer, boot, recovered);

    public void OnPeerLane(NodeId peer, PeerLane lane, bool up)
    {
        if (up) _oldCopies.SendTo(peer, lane);
        node.OnPeerLane(peer, lane, up);
    }

    public void OnPeerFrame(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.Starts) _oldCopies.Receive(body, node.ReachesMajority, Quarantine);
        else if (!_oldCopies.IsQuarantined) node.OnPeerFrame(from, type, requestId, body);
    }

    public void OnPeerGoodbye(NodeId peer) => node.OnPeerGoodbye(peer);

    public bool HasMet(NodeId peer, ulong boot) => node.HasMet(peer, boot);

    public void OnRefused(KvError reason, string message) => node.OnRefused(reason, message);

    private void Quarantine() => fatal(DivergedLogException.OfWitness(_oldCopies.OnOldCopies));
}
