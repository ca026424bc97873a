using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd;

/// <summary>Receives the node's answer to one request. A shard answers in the middle of its work, so the caller resumes on the thread pool.</summary>
/// <param name="exchange">The call whose memory the request and its answer take. Null for the listener's own requests.</param>
internal sealed class NodeReply(EtcdExchange? exchange) : IReplySink
{
    private readonly TaskCompletionSource<byte[]> _body = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>It fails with an <see cref="EtcdException"/>.</summary>
    public Task<byte[]> Body => _body.Task;

    public bool IsOpen => exchange?.Connection.Http.IsAborted != true;

    /// <summary>How much of the exchange's memory the answer has taken.</summary>
    public int ReservedBytes { get; private set; }

    public static EtcdException FailureOf(ErrorReply error) => error.Code switch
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

    public void Reply(ulong requestId, in Answer answer)
    {
        if (answer.Type == FrameType.Error)
        {
            _body.SetException(FailureOf(answer.Error));
            return;
        }

        // A small answer fits into the memory that each call has.
        var bytes = answer.Body.Length > EtcdConnection.StreamBytes / 4 ? answer.Body.Length : 0;
        if (bytes > 0 && exchange?.ReserveResponse(bytes) is { } failure)
        {
            _body.SetException(failure);
            return;
        }

        ReservedBytes = bytes;
        _body.SetResult(answer.Body.ToArray());
    }

    public bool TryKeep(int bytes) => exchange?.Connection.Memory.TryKeep(bytes) ?? true;

    public void Forget(int bytes) => exchange?.Connection.Memory.Forget(bytes);
}
