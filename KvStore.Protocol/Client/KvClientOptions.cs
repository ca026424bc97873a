using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>How a <see cref="KvClient"/> reaches the cluster. The defaults suit a server-side application.</summary>
public sealed record KvClientOptions
{
    /// <summary>"host:port" of one or more nodes, tried in this order to begin with; any node can coordinate any request.</summary>
    public required IReadOnlyList<string> Endpoints { get; init; }

    /// <summary>For a secured cluster, see <see cref="ConnectionString"/>. Null: an open one, or a local socket, whose node gives what the client needs for the others.</summary>
    public Credentials? Credentials { get; init; }

    /// <summary>Send everything to the first endpoint that answers instead of learning the topology: one connection, no routing, no session consistency.</summary>
    public bool CoordinatorOnly { get; init; }

    /// <summary>Connections kept to each node that is used.</summary>
    public int ConnectionsPerNode { get; init; } = 1;

    /// <summary>Deadline of requests that state none of their own; carried to the servers.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Limit for each step of a new connection: the TCP connect, the TLS handshake, and the answer to the Hello. The DNS lookup does not count.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// An idle connection is pinged after this time. If nothing arrives for another third of it, at least a second, the connection is closed.
    /// While requests are under way, it is pinged after 400 ms, or after a third of this time if that is less. If the answer takes longer than
    /// 200 ms, new requests prefer other nodes. The usual round trip time of the connection is added to both limits.
    /// </summary>
    public TimeSpan PingInterval { get; init; } = TimeSpan.FromMilliseconds(Limits.PingAfterMs);

    /// <summary>The cluster to insist on; 0 = whichever answers.</summary>
    public UInt128 ClusterId { get; init; }

    /// <summary>
    /// Read your writes, and never read backwards, by sending the newest revision seen of a partition with each get that is not a quorum read. A write that
    /// a cut-off node took by itself (<see cref="WriteResult.Detached"/>) is left out: name its revision in <see cref="ReadOptions.AtLeast"/> where a read
    /// must wait for it.
    /// </summary>
    public bool SessionConsistency { get; init; } = true;

    /// <summary>
    /// Complete requests on the thread that received the reply. Saves a thread switch for each request, but whatever continues there holds up
    /// all other replies of that connection: it must be short and must never block.
    /// </summary>
    public bool InlineCompletions { get; init; }

    /// <summary>For people reading the servers' logs.</summary>
    public string Name { get; init; } = "kvclient";
}

/// <summary>How one write is made.</summary>
/// <param name="Mode">Strong unless fast is said.</param>
/// <param name="TtlMs">Time to live in milliseconds; 0 = for ever; puts only.</param>
/// <param name="Condition">Strong writes only.</param>
/// <param name="RequestId">Strong writes only. Without one the client makes its own, for the time until the deadline.</param>
/// <param name="Timeout">Zero = the client's.</param>
public readonly record struct WriteOptions(
    WriteMode Mode = WriteMode.Strong, ulong TtlMs = 0, WriteCondition Condition = default, IdempotencyId RequestId = default,
    TimeSpan Timeout = default, TraceContext Trace = default)
{
    public static WriteOptions Strong => new(WriteMode.Strong);

    public static WriteOptions Fast => new(WriteMode.Fast);
}

/// <summary>How one read is made.</summary>
/// <param name="Consistency">Local, which is the primary's state, unless another is said.</param>
/// <param name="AtLeast">The answer must reflect this revision of the key's partition, whichever replica gives it.</param>
/// <param name="Timeout">Zero = the client's.</param>
public readonly record struct ReadOptions(
    ReadConsistency Consistency = ReadConsistency.Local, WireRevision AtLeast = default, TimeSpan Timeout = default, TraceContext Trace = default)
{
    public static ReadOptions Quorum => new(ReadConsistency.Quorum);

    public static ReadOptions Nearest => new(ReadConsistency.Nearest);
}
