using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Transport;

/// <summary>What the network tells a node. Any thread.</summary>
public interface IPeerListener
{
    /// <summary>A frame from a peer. The body is copied before the call returns.</summary>
    void OnPeerFrame(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body);

    /// <summary>A lane to a peer came up, or went down with whatever was in flight on it.</summary>
    void OnPeerLane(NodeId peer, PeerLane lane, bool up);

    /// <summary>A peer stops: of the requests that it was sent, those without an answer have no effect.</summary>
    void OnPeerGoodbye(NodeId peer);

    /// <summary>The last record that this start found in its log. Whatever was durable before is at or below it.</summary>
    Lsn Recovered { get; }

    /// <summary>Whether a start of a peer has been let in before.</summary>
    bool HasMet(NodeId peer, ulong boot);

    /// <summary>
    /// Decides whether a start of a peer may speak to this node. Returns null, or the reason for the refusal. The peer gets the reason and nothing
    /// else.
    /// </summary>
    /// <param name="peer">Another member.</param>
    /// <param name="boot">Its boot number.</param>
    /// <param name="recovered">Its <see cref="Recovered"/>.</param>
    string? RefusalOf(NodeId peer, ulong boot, Lsn recovered);

    /// <summary>Another member has refused this start for good.</summary>
    /// <param name="reason"><see cref="KvError.Removed"/>, <see cref="KvError.Forgot"/> or <see cref="KvError.Copy"/>.</param>
    /// <param name="message">What that member says.</param>
    void OnRefused(KvError reason, string message);
}
