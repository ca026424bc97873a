using System.ComponentModel;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Why a request failed. The numbers are part of the protocol, and never change their meaning. A receiver treats an unknown one as
/// <see cref="Internal"/>, and follows the reply's outcome and retryable flag. The client itself finds errors from 0x1000 on. They are never sent.
/// </summary>
public enum KvError : ushort
{
    None = 0,

    /// <summary>A defect in kvd, or an error that this release does not know.</summary>
    Internal = 1,

    /// <summary>The request is malformed, or its options contradict each other.</summary>
    InvalidRequest = 2,

    /// <summary>The two sides have no protocol version or feature level in common.</summary>
    UnsupportedVersion = 3,

    /// <summary>The node belongs to another cluster than the caller named.</summary>
    WrongCluster = 4,

    /// <summary>The node belongs to no cluster yet.</summary>
    NotInitialized = 5,

    /// <summary>The request exceeds a limit, so it can never succeed.</summary>
    TooLarge = 6,

    /// <summary>A queue or a quota is full now.</summary>
    Overloaded = 7,

    /// <summary>The request had no result before its deadline.</summary>
    DeadlineExceeded = 8,

    /// <summary>The node is stopping.</summary>
    ShuttingDown = 9,

    /// <summary>The node is not the partition's primary, and did not forward the request.</summary>
    NotLeader = 10,

    /// <summary>Fewer than two of the partition's three replicas take part.</summary>
    NoQuorum = 11,

    /// <summary>No replica that could answer is reachable.</summary>
    Unavailable = 12,

    /// <summary>The disk has no space for writes. Reads still work.</summary>
    DiskFull = 13,

    /// <summary>The record does not meet the condition of the write.</summary>
    ConditionFailed = 14,

    /// <summary>No such node, operation or write. An absent key fails only a change of its expiry (status 3).</summary>
    NotFound = 15,

    /// <summary>The idempotency id belongs to another request.</summary>
    IdReused = 16,

    /// <summary>No release sends this code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    ClockSkew = 17,

    /// <summary>The token or key is wrong, or does not allow the request.</summary>
    Unauthorized = 18,

    /// <summary>The node is a member of a cluster already.</summary>
    AlreadyInitialized = 19,

    /// <summary>The idempotency id has expired. The outcome of earlier attempts is no longer known.</summary>
    IdExpired = 20,

    /// <summary>Between nodes: the caller was removed from the cluster.</summary>
    Removed = 21,

    /// <summary>Between nodes: the caller has lost acknowledged state. Its WAL ends before what it reported as durable.</summary>
    Forgot = 22,

    /// <summary>Between nodes: the caller runs on a cloned directory, and another process is that member.</summary>
    Copy = 23,

    /// <summary>The node is still replaying its WAL, and will answer in a moment. Other nodes answer now.</summary>
    Starting = 24,

    /// <summary>The lease has expired or was revoked, or the partition never had it under this name.</summary>
    LeaseGone = 25,

    /// <summary>The stored value, or the sum after an add, is not a 64-bit integer.</summary>
    NotANumber = 26,

    /// <summary>The client reached no node. Nothing was sent.</summary>
    Unreachable = 0x1000,

    /// <summary>The connection broke after the request had been handed to it.</summary>
    ConnectionLost = 0x1001,

    /// <summary>The caller cancelled the request.</summary>
    Cancelled = 0x1002,

    /// <summary>The server's bytes do not follow the protocol.</summary>
    ProtocolViolation = 0x1003,

    /// <summary>A file on the side of the client cannot be read, written or understood.</summary>
    BadFile = 0x1004,

    /// <summary>A restore was refused, because the cluster already has data.</summary>
    NotEmpty = 0x1005,
}

internal static class KvErrorNames
{
    /// <summary>Whether the same request may succeed later, unchanged. The flag in a node's reply takes precedence.</summary>
    public static bool IsRetryable(this KvError error) =>
        error is KvError.NotLeader or KvError.NoQuorum or KvError.Unavailable or KvError.Overloaded or KvError.DiskFull or KvError.ShuttingDown
            or KvError.DeadlineExceeded or KvError.Starting or KvError.NotInitialized or KvError.Unreachable or KvError.ConnectionLost;

    /// <summary>
    /// Whether the log has decided the request. Other refusals say nothing of earlier attempts with the same idempotency id, which may have had an effect.
    /// </summary>
    public static bool IsVerdict(this KvError error) =>
        error is KvError.ConditionFailed or KvError.IdReused or KvError.NotFound or KvError.LeaseGone or KvError.NotANumber;

    /// <summary>What to do about it, as a clause. Empty if that depends on the request.</summary>
    public static string Advice(this KvError error) => error switch
    {
        KvError.NoQuorum => "'kvctl cluster status' says what is missing; reads with --local still answer, but may be stale",
        KvError.Unavailable => "'kvctl cluster status' says what is wrong, and what to do",
        KvError.Overloaded => "send fewer requests at a time, or try again later",
        KvError.DiskFull => "free some disk space on the node: it then accepts writes again automatically",
        KvError.ConditionFailed => "read the record again, and retry with its current revision if the write still applies",
        KvError.LeaseGone => "grant a new lease. Its name and its keys must share a {hash tag}",
        KvError.NotANumber => "use another key, or put a value first that is a decimal integer with room for the sum",
        KvError.IdReused => "use an id for one request only",
        KvError.DeadlineExceeded => "try again, or with a longer --timeout",
        KvError.NotInitialized => "if there is no cluster yet, run 'sudo kvctl cluster init' on one host, and 'sudo kvctl cluster join' on the others. "
            + "If there is one, name a member with --endpoints. If this node was a member, check that its disk is mounted. "
            + "If its data is lost, run 'sudo kvctl cluster replace NAME' on a member, and then 'sudo kvctl cluster join' on the host of this node",
        KvError.ShuttingDown => "ask another node",
        KvError.Starting => "ask another node, or try again in a moment",
        KvError.Unreachable => "check --endpoints. If kvd is not running there, run 'sudo systemctl start kvd' on that host. "
            + "If it exits again, see 'sudo journalctl -u kvd'. On the host of a node, 'sudo kvctl' without --endpoints finds the node at any address",
        _ => "",
    };

    /// <summary>Returns the name in snake_case, as in JSON and metrics. The names never change.</summary>
    public static string Name(this KvError error) => error switch
    {
        KvError.None => "none",
        KvError.InvalidRequest => "invalid_request",
        KvError.UnsupportedVersion => "unsupported_version",
        KvError.WrongCluster => "wrong_cluster",
        KvError.NotInitialized => "not_initialized",
        KvError.TooLarge => "too_large",
        KvError.Overloaded => "overloaded",
        KvError.DeadlineExceeded => "deadline_exceeded",
        KvError.ShuttingDown => "shutting_down",
        KvError.NotLeader => "not_leader",
        KvError.NoQuorum => "no_quorum",
        KvError.Unavailable => "unavailable",
        KvError.DiskFull => "disk_full",
        KvError.ConditionFailed => "condition_failed",
        KvError.NotFound => "not_found",
        KvError.IdReused => "id_reused",
        KvError.ClockSkew => "clock_skew",
        KvError.Unauthorized => "unauthorized",
        KvError.AlreadyInitialized => "already_initialized",
        KvError.IdExpired => "id_expired",
        KvError.Removed => "removed",
        KvError.Forgot => "forgot",
        KvError.Copy => "copy",
        KvError.Starting => "starting",
        KvError.LeaseGone => "lease_gone",
        KvError.NotANumber => "not_a_number",
        KvError.Unreachable => "unreachable",
        KvError.ConnectionLost => "connection_lost",
        KvError.Cancelled => "cancelled",
        KvError.ProtocolViolation => "protocol_violation",
        KvError.BadFile => "bad_file",
        KvError.NotEmpty => "not_empty",
        _ => "internal",
    };
}
