using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Transport;

/// <summary>Receives the events of the peer connections. Any thread.</summary>
internal interface IPeerListener
{
    /// <summary>A frame from a peer. The body is copied before the call returns.</summary>
    void OnPeerFrame(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body);

    /// <summary>A lane to a peer came up, or went down with whatever was in flight on it.</summary>
    /// <remarks>The end of a connection may be reported after the start of the next. Only <see cref="IPeerTransport.IsUp"/> tells the state.</remarks>
    void OnPeerLane(NodeId peer, PeerLane lane, bool up);

    /// <summary>A peer is stopping. The requests that it has not answered have no effect.</summary>
    void OnPeerGoodbye(NodeId peer);

    /// <summary>The last record that this start found in its log. Whatever was durable before is at or below it.</summary>
    Lsn Recovered { get; }

    /// <summary>Whether a start of a peer has been admitted before.</summary>
    bool HasMet(NodeId peer, ulong boot);

    /// <summary>
    /// Decides whether a start of a peer may speak to this node. Returns null, or the reason for the refusal. The peer gets the reason and nothing
    /// else.
    /// </summary>
    /// <param name="peer">Another member.</param>
    /// <param name="boot">The boot number of the peer's start.</param>
    /// <param name="recovered">The peer's <see cref="Recovered"/>.</param>
    string? RefusalOf(NodeId peer, ulong boot, Lsn recovered);

    /// <summary>Another member has refused this start permanently.</summary>
    /// <param name="reason"><see cref="KvError.Removed"/>, <see cref="KvError.Forgot"/> or <see cref="KvError.Copy"/>.</param>
    /// <param name="message">The message of that member.</param>
    void OnRefused(KvError reason, string message);
}
