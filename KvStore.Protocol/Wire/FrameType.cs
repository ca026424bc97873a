namespace KvStore.Protocol.Wire;

/// <summary>
/// What the body of a frame is. From 0x08 to 0x3f, requests are even, and the reply to each is the next odd number. Numbers never change their
/// meaning.
/// </summary>
internal enum FrameType : byte
{
    Hello = 0x01,
    HelloAck = 0x02,

    /// <summary>The reply to a failed request. With request id 0, it says why the connection is being closed.</summary>
    Error = 0x03,
    Ping = 0x04,
    Pong = 0x05,

    /// <summary>The node stops. Requests without an answer have no effect, and never will. Nothing more follows.</summary>
    Goodbye = 0x06,

    /// <summary>There is a new topology, which the receiver may request. Request id 0.</summary>
    TopologyChanged = 0x07,

    /// <summary>Lists the leases of a partition.</summary>
    Leases = 0x08,
    LeasesReply = 0x09,

    /// <summary>Asks for the CA certificates that verify the HTTP API.</summary>
    CaCertificates = 0x0a,
    CaCertificatesReply = 0x0b,

    /// <summary>Asks for the cluster's secret. Only through the local socket.</summary>
    Secret = 0x0c,
    SecretReply = 0x0d,

    /// <summary>Reads past changes and records of the <see cref="EtcdKeys"/>.</summary>
    History = 0x0e,
    HistoryReply = 0x0f,

    Write = 0x10,
    WriteReply = 0x11,
    Get = 0x12,
    GetReply = 0x13,
    Scan = 0x14,
    ScanReply = 0x15,

    /// <summary>The long poll of a watch.</summary>
    Changes = 0x16,
    ChangesReply = 0x17,

    /// <summary>A call of the etcd listener that may write. Only nodes send it.</summary>
    EtcdWrite = 0x18,
    EtcdWriteReply = 0x19,
    Export = 0x1a,
    ExportReply = 0x1b,

    /// <summary>Reads the conflicts of a partition from a position on. <see cref="EndConflict"/> removes one.</summary>
    Conflicts = 0x1c,
    ConflictsReply = 0x1d,
    EndConflict = 0x1e,
    EndConflictReply = 0x1f,

    Init = 0x20,
    InitReply = 0x21,
    Topology = 0x22,
    TopologyReply = 0x23,
    Status = 0x24,
    StatusReply = 0x25,
    Explain = 0x26,
    ExplainReply = 0x27,
    ChangeTopology = 0x28,
    ChangeTopologyReply = 0x29,
    Join = 0x2a,
    JoinReply = 0x2b,
    Invite = 0x2c,
    InviteReply = 0x2d,
    Drain = 0x2e,
    DrainReply = 0x2f,
    Recover = 0x30,
    RecoverReply = 0x31,
    Repair = 0x32,
    RepairReply = 0x33,

    /// <summary>Asks what holds back the GC horizons.</summary>
    Floors = 0x34,
    FloorsReply = 0x35,

    /// <summary>Lists the tokens.</summary>
    Tokens = 0x36,
    TokensReply = 0x37,

    /// <summary>Rotates the cluster key, or retires the previous one.</summary>
    ChangeKey = 0x38,
    ChangeKeyReply = 0x39,

    /// <summary>Asks where the time of a request went.</summary>
    Times = 0x3a,
    TimesReply = 0x3b,

    /// <summary>An operator admits a cloned directory, or acknowledges a start on an old copy.</summary>
    Accept = 0x3c,
    AcceptReply = 0x3d,

    // 0x3e and 0x3f are reserved.

    /// <summary>The first of the types that only nodes send to each other.</summary>
    FirstPeer = 0x40,

    /// <summary>The last of them.</summary>
    LastPeer = 0x7f,

    /// <summary>A call of the etcd listener that only reads. Only nodes send it.</summary>
    EtcdRead = 0x80,
    EtcdReadReply = 0x81,

    /// <summary>A step of pinning all partitions at the same moment, for a snapshot.</summary>
    Cut = 0x82,
    CutReply = 0x83,

    /// <summary>Reads the recorded changes of keys.</summary>
    KeyHistory = 0x84,
    KeyHistoryReply = 0x85,

    /// <summary>Drops the recorded changes of one key. The body is the key.</summary>
    PurgeHistory = 0x86,
    PurgeHistoryReply = 0x87,

    /// <summary>Counts the keys and bytes in each folder under a prefix.</summary>
    Sizes = 0x88,
    SizesReply = 0x89,

    /// <summary>Asks for the busiest clients and keys.</summary>
    Activity = 0x8a,
    ActivityReply = 0x8b,

    /// <summary>A service tells which records it runs with.</summary>
    ServiceReport = 0x8c,
    ServiceReportReply = 0x8d,

    /// <summary>Asks for the last reports of services. The body is a prefix.</summary>
    Services = 0x8e,
    ServicesReply = 0x8f,

    /// <summary>Confirms the primaries of many partitions for one read. Only nodes send it.</summary>
    ReadIndexes = 0x90,
    ReadIndexesReply = 0x91,
}

internal static class FrameTypes
{
    /// <summary>Whether a request may leave an effect behind. An error then says what is known of that.</summary>
    public static bool HasEffect(this FrameType type) => RequestTypes.Find(type) is { Effect: not RequestEffect.None };

    /// <summary>Whether a reply may be large, and may be replaced by a refusal because its request had no effect.</summary>
    public static bool IsReadReply(this FrameType type) =>
        RequestTypes.AnsweredBy(type) is { Effect: RequestEffect.None, HasLargeReply: true };
}

/// <summary>Optional parts of a frame. A receiver refuses unknown bits, because they may change the layout.</summary>
[Flags]
internal enum FrameFlags : byte
{
    None = 0,

    /// <summary>The body is u32 raw length, then one LZ4 block.</summary>
    Compressed = 1,

    /// <summary>A u32 follows the header: the sender's timeout in milliseconds.</summary>
    Deadline = 2,

    /// <summary>A <see cref="TraceContext"/> follows the header and the deadline.</summary>
    Trace = 4,
}
