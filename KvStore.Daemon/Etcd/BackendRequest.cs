using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd;

/// <summary>A request of the etcd listener. It fails only with an <see cref="EtcdException"/>.</summary>
/// <param name="exchange">The call whose memory the request and its answer take. Null for the listener's own requests.</param>
/// <param name="isCall">Whether the caller checks <see cref="WasRefused"/>.</param>
internal sealed class BackendRequest(EtcdExchange? exchange, bool isCall = false)
    : LocalRequest<byte[]>(exchange?.Reservation, loop: null)
{
    public override bool IsOpen => exchange is not { MustFinish: false, Connection.Http.IsAborted: true };

    /// <summary>
    /// Whether a node has refused a client's call for overload. The result is no reply then. An exception would
    /// cost more CPU time than the write.
    /// </summary>
    public bool WasRefused { get; private set; }

    /// <summary>A small answer fits into the memory that each call has.</summary>
    protected override bool NeedsMemory(in Answer answer) => answer.Body.Length > EtcdConnection.StreamBytes / 4;

    protected override bool TryRead(in Answer answer, out byte[] result)
    {
        result = answer.Body.ToArray();
        WasRefused = answer.Type == FrameType.Error && isCall
            && answer.Error is { Code: KvError.Overloaded, Outcome: not Outcome.Unknown };
        return answer.Type != FrameType.Error || WasRefused;
    }

    protected override EtcdException NoMemory() => exchange!.NoMemoryForResponse;

    protected override EtcdException FailureOf(ErrorReply error) => error.Code switch
    {
        _ when error.Outcome == Outcome.Unknown => EtcdException.TimedOut,
        KvError.DeadlineExceeded => EtcdException.TimedOut,
        KvError.NoQuorum or KvError.NotLeader or KvError.Unavailable or KvError.Starting => EtcdException.NoLeader,
        KvError.ShuttingDown => EtcdException.Stopped,
        KvError.Overloaded => EtcdException.TooManyRequests,
        KvError.DiskFull => EtcdException.Of(GrpcCode.ResourceExhausted, "mvcc: database space exceeded"),
        KvError.NotFound => EtcdException.HistoryIsOff,
        KvError.TooLarge => new(GrpcCode.ResourceExhausted, $"kvd: {error.Message}"),
        KvError.UnsupportedVersion => new(GrpcCode.FailedPrecondition, $"kvd: {error.Message}"),
        KvError.InvalidRequest => new(GrpcCode.InvalidArgument, $"kvd: {error.Message}"),
        KvError.Internal => new(GrpcCode.Internal, $"kvd: {error.Message}"),
        _ => new(GrpcCode.Unavailable, $"kvd: {error.Message}"),
    };
}
