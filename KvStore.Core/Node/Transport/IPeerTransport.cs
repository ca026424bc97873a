using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Transport;

/// <summary>The three connections between two nodes, so that a heartbeat never waits behind a snapshot.</summary>
public enum PeerLane : byte
{
    /// <summary>Heartbeats, votes, acknowledgements, leadership confirmations.</summary>
    Control = 1,

    /// <summary>Log entries and forwarded requests.</summary>
    Log = 2,

    /// <summary>Snapshots, and everything that is too large for the log lane.</summary>
    Bulk = 3,
}

/// <summary>The types of frames between nodes: 0x40 to 0x7f. The client protocol does not use these.</summary>
public enum PeerFrame : byte
{
    Heartbeat = 0x40,
    Raft = 0x41,
    Forward = 0x42,
    ForwardReply = 0x43,
    SnapshotBegin = 0x44,
    SnapshotPart = 0x45,
    SnapshotAck = 0x46,

    /// <summary>The dialling node's answer to the accepting node's nonce. This is the first frame after the handshake.</summary>
    Proof = 0x47,

    /// <summary>A new node asks to get into the cluster, and the answer. On a client connection.</summary>
    Arrival = 0x48,
    Welcome = 0x49,

    /// <summary>What does a member still have, and what it has. On a client connection, signed.</summary>
    Survey = 0x4a,
    Survivor = 0x4b,

    /// <summary>What a member has to do, so that the cluster goes on, and that it has done it. On a client connection, signed.</summary>
    ForceRecovery = 0x4c,
    ForceRecovered = 0x4d,

    /// <summary>A part of a large frame, and how much of it has arrived.</summary>
    Fragment = 0x4e,
    FragmentAck = 0x4f,

    /// <summary>The sender's report about itself and the others, once a second: a StatusReply.</summary>
    Status = 0x50,

    /// <summary>The members of a partition's group, and the question for them.</summary>
    GroupConfig = 0x51,
    GroupConfigWanted = 0x52,

    /// <summary>Asks for the receiver's topology document, and brings it.</summary>
    DocumentRequest = 0x54,
    Topology = 0x55,

    /// <summary>Fast writes of the sender that are not in the partition's log, for its primary, and how far they are merged.</summary>
    Merge = 0x58,
    Merged = 0x59,

    /// <summary>Fast writes of a node that is no member any more, for their primary, and how far they are merged. On a client connection, signed.</summary>
    Former = 0x56,
    FormerMerged = 0x57,

    /// <summary>What a replica holds, for the primary that compares it with others, and that it differs from them.</summary>
    Digest = 0x5A,
    Different = 0x5B,

    /// <summary>The receiver went on alone after a rescue, but others are a majority, and go on without it. On a client connection, signed.</summary>
    GiveWay = 0x5C,
    GaveWay = 0x5D,

    /// <summary>The starts of members that the sender knows to be admitted. Sent first on each connection, and again after a change.</summary>
    Starts = 0x5E,

    /// <summary>Asks the receiver who answers at the sender's address, and what it found. On a client connection, signed.</summary>
    Probe = 0x60,
    Probed = 0x61,

    /// <summary>The starts that a removed member has admitted, and the receiver's, merged with them. On a client connection, signed.</summary>
    CompareStarts = 0x62,
    ComparedStarts = 0x63,
}

/// <summary>The network seam of a node. In production these are a few connections per peer, and in a simulation a queue.</summary>
public interface IPeerTransport
{
    /// <summary>
    /// Gives a frame to the lane's outgoing queue. Copies the body, and never blocks. False if the lane is down, its queue is full, or the frame
    /// would be too large. Then no byte of the frame will be sent. True does not promise that it arrives. A frame is never sent twice.
    /// </summary>
    bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body);

    /// <summary>How many bytes the network has not taken yet.</summary>
    long WaitingBytes(NodeId to, PeerLane lane) => 0;
}
