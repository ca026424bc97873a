namespace KvStore.Protocol.Wire;

/// <summary>
/// The sizes that the contract promises. A request above one of them is refused as <c>too_large</c>, and the connection stays usable. A frame above
/// <see cref="FrameBytes"/> ends the connection.
/// </summary>
internal static partial class Limits
{
    public const int KeyBytes = 4096;
    public const int ValueBytes = 16 << 20;
    public const int BatchOperations = 1000;

    /// <summary>The largest write of the etcd listener: etcd's default for --max-request-bytes.</summary>
    internal const int EtcdRequestBytes = 3 << 19;

    /// <summary>Keys and values of one write request together.</summary>
    public const int BatchBytes = 16 << 20;

    /// <summary>Keys of one get request.</summary>
    public const int GetKeys = 1000;
    public const int ScanRecords = 10_000;

    /// <summary>Keys and values of one scan page, or values of one get reply, together.</summary>
    public const int ReplyBytes = 16 << 20;

    /// <summary>The largest value of a frame's length field, and the largest size of a body after decompression.</summary>
    public const int FrameBytes = 17 << 20;

    /// <summary>The largest value of the length field until the handshake is accepted.</summary>
    public const int HandshakeFrameBytes = 4096;

    /// <summary>A client's frame above this size is large. A server handles it separately, and a client has only few of them in flight.</summary>
    public const int LargeFrameBytes = 256 << 10;

    /// <summary>How long a server waits for a complete Hello.</summary>
    public const int HandshakeTimeoutMs = 5000;

    /// <summary>
    /// How many requests of one client connection may wait for their answers. Beyond that, the server stops reading from the connection.
    /// </summary>
    public const int PendingRequests = 1024;

    /// <summary>The size of two of the largest requests. A client has at most so many bytes of large ones in flight on a connection.</summary>
    public const int PendingRequestBytes = 2 * FrameBytes;

    /// <summary>How many bytes of answers may wait until the client reads them. Beyond that, the server stops reading from the connection.</summary>
    public const int PendingReplyBytes = 32 << 20;

    /// <summary>
    /// How much of the server's memory one client connection may take: requests until they are answered, and answers until they are read. Beyond that,
    /// requests are refused.
    /// </summary>
    public const int ConnectionBytes = PendingRequestBytes + (2 * PendingReplyBytes);

    /// <summary>If the other side reads nothing of the waiting answers for this long, the connection is closed.</summary>
    public const int StalledConnectionMs = 30_000;

    /// <summary>A side that has received nothing for this long sends a Ping.</summary>
    public const int PingAfterMs = 15_000;

    /// <summary>The size of an encoded idempotency id.</summary>
    public const int RequestIdBytes = 64;

    public const int CursorBytes = 16 << 10;

    /// <summary>The previous values that one batch returns, together. They are stored with its idempotency id.</summary>
    public const int PreviousBytes = 64 << 10;

    public const long ShortestLeaseMs = 2_000;
    public const long LongestLeaseMs = 30 * 86_400_000L;

    /// <summary>The keys that are attached to one lease.</summary>
    public const int LeaseKeys = 1000;

    /// <summary>The size of these keys together.</summary>
    public const int LeaseKeyBytes = 64 << 10;

    public const int LeasesPerPartition = 10_000;

    /// <summary>The longest time for which a node holds the poll of a watch.</summary>
    public const int PollMs = 30_000;

    internal const string LeaseTtlRule = "the time to live of a lease is 2 seconds to 30 days";

    public const int MinPartitions = 16;
    public const int MaxPartitions = 4096;
    public const int MinNodes = 3;
    public const int MaxNodes = 100;

    /// <summary>The replication factor, which is a constant of the product.</summary>
    public const int Replicas = 3;
}
