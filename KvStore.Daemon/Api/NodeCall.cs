using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api;

/// <summary>One request to the node, and its decoded answer.</summary>
/// <remarks>
/// A shard answers in the middle of its work, where the caller must not run. So a late answer resumes the caller at the end of an iteration of its event loop.
/// </remarks>
/// <param name="due">The type of the answer.</param>
internal sealed class NodeCall<T>(ApiConnection connection, FrameType due, Func<ReadOnlySpan<byte>, T> decode) : TaskCompletionSource<T>, IReplySink, IWorkItem
{
    private T? _result;
    private KvException? _failure;

    /// <summary>Counts the answer and the return from the submission. The second of the two resumes the caller.</summary>
    private int _arrivals;

    /// <summary>A client that has only closed its sending half still gets its answer, but nothing waits for it.</summary>
    public bool IsOpen => !connection.Http.IsAborted && !(due == FrameType.ChangesReply && connection.Closing.IsCancellationRequested);

    public int CapacityBytes => (int)Math.Max(ClientMemory.StepBytes, connection.Memory.ResponseCapacityBytes);

    public Task<T> Submit(IListenerHost host, in RequestFrame request)
    {
        host.Handle(request);
        if (Interlocked.Increment(ref _arrivals) == 2) Execute();
        return Task;
    }

    public void Reply(ulong requestId, in Answer answer)
    {
        // The answer to a write must not become a refusal, and that to a poll is dropped at once.
        var staysInMemory = answer.Type is not (FrameType.WriteReply or FrameType.ChangesReply or FrameType.Error);
        if (staysInMemory && !connection.TryReserve(answer.Body.Length)) _failure = ApiErrors.NoMemory();
        else if (!answer.TryRead(due, decode, out _result)) _failure = FailureOf(answer.Error);
        if (Interlocked.Increment(ref _arrivals) == 2) connection.Loop.Post(this);
    }

    public bool TryKeep(int bytes) => connection.Memory.TryKeep(bytes);

    public void Forget(int bytes) => connection.Memory.Forget(bytes);

    public void Execute()
    {
        if (_failure is null) SetResult(_result!);
        else SetException(_failure);
    }

    private KvException FailureOf(ErrorReply error) =>
        new(error, due == FrameType.WriteReply && error.Outcome == Outcome.None ? Outcome.Unknown : error.Outcome);
}
