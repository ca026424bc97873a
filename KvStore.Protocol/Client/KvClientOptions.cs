using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>How a <see cref="KvClient"/> reaches the cluster. The defaults suit a server-side application.</summary>
public sealed record KvClientOptions
{
    /// <summary>The "host:port" of one or more nodes, which are first tried in this order. Any node can coordinate any request.</summary>
    public required IReadOnlyList<string> Endpoints { get; init; }

    /// <summary>
    /// The token and key for a secured cluster, see <see cref="ConnectionString"/>. Null suits an open cluster, and a local socket, whose node supplies the
    /// credentials for the other nodes.
    /// </summary>
    public Credentials? Credentials { get; init; }

    /// <summary>
    /// Whether to send everything to the first endpoint that answers, without the topology. There is then one connection, no routing, and no session
    /// consistency.
    /// </summary>
    public bool CoordinatorOnly { get; init; }

    /// <summary>The number of connections to each node that is used.</summary>
    public int ConnectionsPerNode { get; init; } = 1;

    /// <summary>The timeout of requests that set none of their own, retries included. The servers enforce it too.</summary>
    public TimeSpan Timeout { get; init; } = DefaultTimeout;

    internal static TimeSpan DefaultTimeout => TimeSpan.FromSeconds(5);

    /// <summary>
    /// The timeout of each step of a new connection: the TCP connect, the TLS handshake, and the reply to the Hello. The DNS lookup does not count.
    /// </summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// An idle connection is pinged after this time. If nothing arrives for another third of it, at least a second, the connection is closed. While requests
    /// are in flight, it is pinged after 400 ms, or after a third of this time if that is less. If the reply takes longer than 200 ms, new requests prefer
    /// other nodes. The usual round trip time of the connection is added to both limits. With only watches in flight, it is pinged within 3 s.
    /// </summary>
    public TimeSpan PingInterval { get; init; } = TimeSpan.FromMilliseconds(Limits.PingAfterMs);

    /// <summary>The id that the cluster must have. 0 accepts any cluster.</summary>
    public UInt128 ClusterId { get; init; }

    /// <summary>
    /// Whether reads give read-your-writes and monotonic reads. Each get that is not a quorum read then carries the newest revision that the client has seen of
    /// its partition. Detached writes (<see cref="WriteResult.Detached"/>) are not covered: pass the revision in <see cref="ReadOptions.AtLeast"/> where a read
    /// must wait for one.
    /// </summary>
    public bool SessionConsistency { get; init; } = true;

    /// <summary>
    /// Whether requests complete on the thread that received the reply. This saves a thread switch for each request, but a continuation then holds up all other
    /// replies of that connection: it must be short and must never block.
    /// </summary>
    public bool InlineCompletions { get; init; }

    /// <summary>
    /// Whether requests and replies above 1 KiB are compressed with LZ4. That pays on links of up to about 2 Gbit/s. Null compresses
    /// them unless the node has a loopback address or is reached by its local socket.
    /// </summary>
    public bool? Compression { get; init; }

    /// <summary>The client's name in the servers' logs.</summary>
    public string Name { get; init; } = "kvclient";

    /// <summary>
    /// Is called with a node's address when a connection to it opens, and with the failure as well when connecting begins to fail. It must not block or throw.
    /// </summary>
    public Action<string, KvException?>? ConnectionChanged { get; init; }

    /// <summary>The local socket from which <see cref="Credentials"/> came, and which has the next ones.</summary>
    internal string? CredentialsSocket { get; init; }

    /// <summary>The login user of an operator, for the author of changes.</summary>
    internal string User { get; init; } = "";

    /// <inheritdoc cref="Hello.WriteOrigin"/>
    internal WriteOrigin WriteOrigin { get; init; }

    /// <summary>See <see cref="KvClient.OnOwnThreads"/>.</summary>
    internal bool HasOwnThreads { get; init; }

    internal TimeProvider Timers => HasOwnThreads ? TimerThread.Shared : TimeProvider.System;

    /// <summary>Returns the default options for a cluster.</summary>
    /// <param name="connection">"host:port[,host:port...]", or the kvd:// connection string that `kvctl token create` prints.</param>
    /// <exception cref="FormatException">The text is neither.</exception>
    public static KvClientOptions Parse(string connection) => ConnectionSource.Parse(connection.Trim());

    /// <summary>
    /// Returns the default options for the cluster that KVCTL_ENDPOINTS, KVCTL_TOKEN_FILE or the systemd credential kvd names, as for kvctl. Without any of
    /// them, it is the development cluster at 127.0.0.1:7400.
    /// </summary>
    /// <exception cref="FormatException">A variable is empty or malformed, or the token file is unreadable.</exception>
    public static KvClientOptions FromEnvironment() =>
        ConnectionSource.Find(Environment.GetEnvironmentVariable) ?? new KvClientOptions { Endpoints = [$"127.0.0.1:{ConnectionString.UsualPort}"] };
}

/// <summary>The options of one write.</summary>
/// <param name="Mode">When the write is acknowledged. The default is strong.</param>
/// <param name="TtlMs">The time to live of a put, in milliseconds. 0 = it never expires.</param>
/// <param name="Condition">What the record must be for the write to take effect (compare-and-swap). Strong writes only.</param>
/// <param name="RequestId">The idempotency id. Strong writes only. Without one, the client generates an id that lasts until the deadline.</param>
/// <param name="Timeout">Zero means <see cref="KvClientOptions.Timeout"/>.</param>
public readonly record struct WriteOptions(
    WriteMode Mode = WriteMode.Strong, ulong TtlMs = 0, WriteCondition Condition = default, IdempotencyId RequestId = default,
    TimeSpan Timeout = default, TraceContext Trace = default)
{
    public static WriteOptions Strong => new(WriteMode.Strong);

    public static WriteOptions Fast => new(WriteMode.Fast);

    /// <summary>The time to live of a put, as <see cref="TtlMs"/> has it. Null = it never expires.</summary>
    /// <exception cref="ArgumentOutOfRangeException">It is zero or negative.</exception>
    public TimeSpan? Ttl
    {
        get => TtlMs == 0 ? null : TimeSpan.FromMilliseconds((long)Math.Min(TtlMs, long.MaxValue / TimeSpan.TicksPerMillisecond));
        init => TtlMs = WriteOperation.TtlMsOf(value);
    }

    /// <summary>The lease to which a put attaches its key: see <see cref="KvLease.Id"/>. 0 = none. Strong writes only.</summary>
    public ulong Lease { get; init; }

    /// <inheritdoc cref="WriteOperation.KeepsTtl"/>
    public bool KeepsTtl { get; init; }

    /// <summary>Whether the result has <see cref="WriteResult.Previous"/>, which may have up to 64 KiB. Strong writes only.</summary>
    public bool ReturnsPrevious { get; init; }
}

/// <summary>The options of one read.</summary>
/// <param name="Consistency">The default is never stale, and fails without a majority.</param>
/// <param name="AtLeast">The answer must reflect this revision of the key's partition, whichever replica gives it.</param>
/// <param name="Timeout">Zero means <see cref="KvClientOptions.Timeout"/>.</param>
public readonly record struct ReadOptions(
    ReadConsistency Consistency = default, WireRevision AtLeast = default, TimeSpan Timeout = default, TraceContext Trace = default)
{
    public static ReadOptions Quorum => new(ReadConsistency.Quorum);

    /// <summary>Also answers in an outage, but may be stale.</summary>
    public static ReadOptions Local => new(ReadConsistency.Local);

    public static ReadOptions Nearest => new(ReadConsistency.Nearest);
}
