using System.Collections.Concurrent;
using System.Threading.Tasks.Sources;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// A request that waits for its reply. The thread that takes it out of its connection's <see cref="PendingTable"/> completes it, exactly once, and must not
/// touch it afterwards: the pool may already have given it to another request.
/// </summary>
internal abstract class PendingRequest
{
    private ulong _offset;

    public ulong Id { get; set; }

    public Deadline Deadline { get; set; }

    /// <summary>Where its frame begins in the connection's outgoing bytes. It tells whether the frame may have left the process.</summary>
    public ref ulong Offset => ref _offset;

    /// <summary>Its parts of the <see cref="LargeWindow"/>, or 0 if it is not large.</summary>
    public int LargeParts { get; set; }

    /// <summary>Whether it is small and may be sent to another node too (<see cref="IRequestBody.IsRepeatable"/>).</summary>
    public bool IsRepeatable { get; set; }

    /// <summary>Whether it is the long poll of a watch. A poll takes no place in the connection's window, and a late reply is normal.</summary>
    public bool IsPoll { get; protected set; }

    public CancellationTokenRegistration Registration { get; set; }

    /// <summary>Whether a frame of this type is its reply.</summary>
    public abstract bool Expects(FrameType type);

    /// <summary>Completes the request with a reply frame that it expects. The body is decoded before this returns.</summary>
    /// <exception cref="WireException">The reply violates the protocol. The caller must still complete the request.</exception>
    public abstract void Complete(FrameType type, ReadOnlySpan<byte> body);

    public abstract void Fail(KvError failure, string message, bool sent);
}

/// <inheritdoc/>
internal sealed class PendingRequest<T> : PendingRequest, IValueTaskSource<Reply<T>>
{
    private const int PoolSize = 4096;
    private static readonly ConcurrentQueue<PendingRequest<T>> Pool = new();

    private ManualResetValueTaskSourceCore<Reply<T>> _source;
    private FrameType _requestType;
    private Func<ReadOnlySpan<byte>, T>? _decode;

    public ValueTask<Reply<T>> Task => new(this, _source.Version);

    public static PendingRequest<T> Rent(FrameType requestType, Func<ReadOnlySpan<byte>, T> decode, bool inline)
    {
        if (!Pool.TryDequeue(out var pending)) pending = new PendingRequest<T>();
        pending._requestType = requestType;
        pending.IsPoll = requestType == FrameType.Changes;
        pending._decode = decode;
        pending._source.RunContinuationsAsynchronously = !inline;
        return pending;
    }

    public override bool Expects(FrameType type) => type == FrameType.Error || (byte)type == (byte)_requestType + 1;

    public override void Complete(FrameType type, ReadOnlySpan<byte> body)
    {
        var reply = type == FrameType.Error ? Reply<T>.Refused(ErrorReply.Decode(body)) : Reply<T>.From(_decode!(body));
        Registration.Unregister();
        _source.SetResult(reply);
    }

    public override void Fail(KvError failure, string message, bool sent)
    {
        Registration.Unregister();
        _source.SetResult(Reply<T>.Failed(failure, message, sent));
    }

    public Reply<T> GetResult(short token)
    {
        var reply = _source.GetResult(token);
        _source.Reset();
        Registration = default;
        _decode = null;
        LargeParts = 0;
        if (Pool.Count < PoolSize) Pool.Enqueue(this);
        return reply;
    }

    public ValueTaskSourceStatus GetStatus(short token) => _source.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);
}
