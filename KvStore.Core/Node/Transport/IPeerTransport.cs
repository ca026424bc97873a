using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Transport;

/// <summary>The three connections between two nodes, so that a heartbeat never waits behind a snapshot.</summary>
internal enum PeerLane : byte
{
    /// <summary>Heartbeats, votes, acknowledgements, leadership confirmations.</summary>
    Control = 1,

    /// <summary>Log entries and forwarded requests.</summary>
    Log = 2,

    /// <summary>Snapshots, and everything that is too large for the log lane.</summary>
    Bulk = 3,
}

/// <summary>The types of frames between nodes: 0x40 to 0x7f. The client protocol does not use these.</summary>
internal enum PeerFrame : byte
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

    /// <summary>The join application of a new node, and the answer. Sent on a client connection.</summary>
    JoinApplication = 0x48,
    JoinAnswer = 0x49,

    /// <summary>Asks which replicas a member still has for a forced recovery, and the answer. Sent signed, on a client connection.</summary>
    Survey = 0x4a,
    Survivor = 0x4b,

    /// <summary>A member's order in a forced recovery, and its confirmation. Sent signed, on a client connection.</summary>
    ForceRecovery = 0x4c,
    ForceRecovered = 0x4d,

    /// <summary>A fragment of a large frame, and its acknowledgement.</summary>
    Fragment = 0x4e,
    FragmentAck = 0x4f,

    /// <summary>The sender's report about itself and the others, once a second: a StatusReply.</summary>
    Status = 0x50,

    /// <summary>The Raft configuration of a partition, and the request for it.</summary>
    GroupConfig = 0x51,
    GroupConfigWanted = 0x52,

    /// <summary>The request for the receiver's topology, and the topology.</summary>
    TopologyRequest = 0x54,
    Topology = 0x55,

    /// <summary>The sender's detached writes for the partition's leader, and how far they are merged.</summary>
    Merge = 0x58,
    Merged = 0x59,

    /// <summary>The detached writes of a previous member for their leader, and how far they are merged. Sent signed, on a client connection.</summary>
    OldWalMerge = 0x56,
    OldWalMerged = 0x57,

    /// <summary>A replica's digest for the leader that scrubs, and the verdict that the replica differs from the others.</summary>
    Digest = 0x5A,
    DigestMismatch = 0x5B,

    /// <summary>
    /// Tells a node that continued alone after a forced recovery that a majority continues without it, and its confirmation. Sent signed, on a client
    /// connection.
    /// </summary>
    Supersede = 0x5C,
    Superseded = 0x5D,

    /// <summary>The starts of members that the sender knows to be admitted. Sent first on each connection, and again after a change.</summary>
    Starts = 0x5E,

    /// <summary>Asks the receiver which process answers at the sender's address, and the answer. Sent signed, on a client connection.</summary>
    Probe = 0x60,
    Probed = 0x61,

    /// <summary>The starts that a removed member has admitted, and the receiver's, merged with them. On a client connection, signed.</summary>
    CompareStarts = 0x62,
    ComparedStarts = 0x63,

    /// <summary>The reports that services have just sent to the sender: a ServicesReply.</summary>
    ServiceReports = 0x64,
}

/// <summary>The network seam of a node. In production these are a few connections per peer, and in a simulation a queue.</summary>
internal interface IPeerTransport
{
    /// <summary>
    /// Gives a frame to the lane's outgoing queue. Copies the body, and never blocks. False if the lane is down, its queue is full, or the frame
    /// would be too large. Then no byte of the frame will be sent. True does not promise that it arrives. A frame is never sent twice.
    /// </summary>
    bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body);

    /// <summary>How many bytes the network has not taken yet.</summary>
    long WaitingBytes(NodeId to, PeerLane lane) => 0;

    /// <summary>Whether the lane has a connection. The lanes of a peer connect one by one.</summary>
    bool IsUp(NodeId to, PeerLane lane) => true;
}
