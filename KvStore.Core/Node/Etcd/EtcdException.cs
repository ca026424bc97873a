using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Etcd;

/// <summary>The status codes of gRPC that kvd sends.</summary>
internal enum GrpcCode : byte
{
    Ok = 0,
    Unknown = 2,
    InvalidArgument = 3,
    DeadlineExceeded = 4,
    NotFound = 5,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    FailedPrecondition = 9,
    OutOfRange = 11,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    Unauthenticated = 16,
}

/// <summary>The failures that kvd itself tells apart. Several of them share a <see cref="GrpcCode"/>.</summary>
internal enum EtcdFailure
{
    Other,
    NoLeader,
    TimedOut,
    TooManyRequests,
    HistoryIsOff,
}

/// <summary>
/// The failure of an etcd call. Clients compare the texts that begin with "etcdserver:", so these are etcd's own. Those of kvd's own limits begin with "kvd:".
/// </summary>
internal sealed class EtcdException(GrpcCode code, string message) : Exception(SecretMask.Hide(message))
{
    public GrpcCode Code => code;

    internal EtcdFailure Kind { get; private init; }

    /// <summary>The error as which the node's metrics count the call.</summary>
    internal KvError Error => Kind == EtcdFailure.TimedOut ? KvError.DeadlineExceeded : KvError.ConditionFailed;

    public static EtcdException EmptyKey => Invalid("key is not provided");

    public static EtcdException KeyNotFound => Invalid("key not found");

    public static EtcdException TooManyOperations => Invalid("too many operations in txn request");

    public static EtcdException DuplicateKey => Invalid("duplicate key given in txn request");

    public static EtcdException TooLarge => Invalid("request is too large");

    public static EtcdException Compacted => Of(GrpcCode.OutOfRange, "mvcc: required revision has been compacted");

    public static EtcdException FutureRevision => Of(GrpcCode.OutOfRange, "mvcc: required revision is a future revision");

    public static EtcdException LeaseNotFound => Of(GrpcCode.NotFound, "requested lease not found");

    public static EtcdException PermissionDenied => Of(GrpcCode.PermissionDenied, "permission denied");

    public static EtcdException NoLeader => Of(GrpcCode.Unavailable, "no leader", EtcdFailure.NoLeader);

    public static EtcdException Stopped => Of(GrpcCode.Unavailable, "server stopped");

    public static EtcdException TimedOut => Of(GrpcCode.Unavailable, "request timed out", EtcdFailure.TimedOut);

    public static EtcdException TooManyRequests => Of(GrpcCode.ResourceExhausted, "too many requests", EtcdFailure.TooManyRequests);

    /// <summary>The listener turns history on, and sends the call again.</summary>
    public static EtcdException HistoryIsOff =>
        new(GrpcCode.Unavailable, "kvd: the history of the keys is not on yet") { Kind = EtcdFailure.HistoryIsOff };

    public static EtcdException ResponseTooLarge =>
        new(GrpcCode.ResourceExhausted, $"kvd: the response would exceed {Keyspace.MaxResponseBytes >> 20} MiB, "
            + "which is the limit for transactions, deletions, and sorted or descending ranges: "
            + "read the range in pages, with a limit, or in ascending order of keys, or leave out prev_kv");

    /// <summary>
    /// Like <see cref="NoLeader"/>, with another text. etcd's Go client ends its streams when it reads "no leader", and
    /// resumes them after this error.
    /// </summary>
    internal static EtcdException NoPrimary =>
        new(GrpcCode.Unavailable, "kvd: this node reaches no primary") { Kind = EtcdFailure.NoLeader };

    /// <summary>The client's own time limit has passed.</summary>
    internal static EtcdException DeadlineExceeded => new(GrpcCode.DeadlineExceeded, "context deadline exceeded");

    internal static EtcdException RangeTooLarge =>
        new(GrpcCode.ResourceExhausted, $"kvd: the response would exceed {RangeRead.MaxBytes >> 30} GiB: read the range in pages, with a limit");

    /// <summary>The larger limits hold once the primary has converted a history of feature level 2.</summary>
    internal static EtcdException AwaitsConversion =>
        new(GrpcCode.Unavailable, "kvd: the history of an earlier release is being converted: try again");

    public static EtcdException Invalid(string text) => Of(GrpcCode.InvalidArgument, text);

    public static EtcdException Of(GrpcCode code, string text) => Of(code, text, EtcdFailure.Other);

    /// <summary>Restores the kind of a failure from a <see cref="CallReply"/>, which has only code and text.</summary>
    internal static EtcdException Decoded(GrpcCode code, string message) =>
        Array.Find([NoLeader, TimedOut, TooManyRequests, HistoryIsOff], known => known.Code == code && known.Message == message)
        ?? new EtcdException(code, message);

    private static EtcdException Of(GrpcCode code, string text, EtcdFailure kind) =>
        new(code, $"etcdserver: {text}") { Kind = kind };
}
