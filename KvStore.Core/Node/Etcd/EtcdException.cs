namespace KvStore.Core.Node.Etcd;

/// <summary>The status codes of gRPC that kvd sends.</summary>
public enum GrpcCode : byte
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

/// <summary>
/// The failure of an etcd call. Clients compare the texts that begin with "etcdserver:", so these are etcd's own. Those of kvd's own limits begin with "kvd:".
/// </summary>
public sealed class EtcdException(GrpcCode code, string message) : Exception(message)
{
    public GrpcCode Code => code;

    public static EtcdException EmptyKey => Invalid("key is not provided");

    public static EtcdException KeyNotFound => Invalid("key not found");

    public static EtcdException TooManyOperations => Invalid("too many operations in txn request");

    public static EtcdException DuplicateKey => Invalid("duplicate key given in txn request");

    public static EtcdException TooLarge => Invalid("request is too large");

    public static EtcdException Compacted => Of(GrpcCode.OutOfRange, "mvcc: required revision has been compacted");

    public static EtcdException FutureRevision => Of(GrpcCode.OutOfRange, "mvcc: required revision is a future revision");

    public static EtcdException LeaseNotFound => Of(GrpcCode.NotFound, "requested lease not found");

    public static EtcdException PermissionDenied => Of(GrpcCode.PermissionDenied, "permission denied");

    public static EtcdException NoLeader => Of(GrpcCode.Unavailable, "no leader");

    public static EtcdException Stopped => Of(GrpcCode.Unavailable, "server stopped");

    public static EtcdException TimedOut => Of(GrpcCode.Unavailable, "request timed out");

    public static EtcdException TooManyRequests => Of(GrpcCode.ResourceExhausted, "too many requests");

    /// <summary>The listener turns history on, and sends the call again.</summary>
    public static EtcdException HistoryIsOff => new(GrpcCode.Unavailable, "kvd: the history of the keys is not on yet");

    public static EtcdException ResponseTooLarge =>
        new(GrpcCode.ResourceExhausted, $"kvd: the response would exceed {Keyspace.MaxResponseBytes >> 20} MiB: read the range in pages, with a limit");

    public static EtcdException Invalid(string text) => Of(GrpcCode.InvalidArgument, text);

    public static EtcdException Of(GrpcCode code, string text) => new(code, $"etcdserver: {text}");
}
