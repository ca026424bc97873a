using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Requests;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>One request of a listener to its own node. It awaits the answer, and reserves memory for it.</summary>
/// <param name="memory">Null for the listener's own requests, which no client pays for.</param>
/// <param name="loop">
/// Where a late answer resumes the caller. Null means the thread pool. A shard answers in the middle of its work, so
/// the caller must not run there.
/// </param>
internal abstract class LocalRequest<T>(MemoryReservation? memory, EventLoop? loop)
    : TaskCompletionSource<T>(loop is null ? TaskCreationOptions.RunContinuationsAsynchronously : default),
        IReplySink, IWorkItem
{
    private T? _result;
    private Exception? _failure;

    /// <summary>The answer may arrive before or after Handle returns. The later event resumes the caller.</summary>
    private int _arrivals;

    public abstract bool IsOpen { get; }

    public virtual int CapacityBytes => int.MaxValue;

    /// <summary>What the answer has added to the reservation. The caller releases it.</summary>
    public int ReservedBytes { get; private set; }

    /// <param name="request">Its context must have this object as its sink.</param>
    public Task<T> Submit(IListenerHost host, in RequestFrame request)
    {
        host.Handle(request);
        if (Interlocked.Increment(ref _arrivals) == 2) Execute();
        return Task;
    }

    public void Reply(ulong requestId, in Answer answer)
    {
        if (!TryReserve(answer)) _failure = NoMemory();
        else if (!TryRead(answer, out _result)) _failure = FailureOf(answer.Error);
        if (Interlocked.Increment(ref _arrivals) != 2) return;
        if (loop is null) Execute();
        else loop.Post(this);
    }

    public bool TryKeep(int bytes) => memory?.Account.TryKeep(bytes) ?? true;

    public void Forget(int bytes) => memory?.Account.Forget(bytes);

    public void Execute()
    {
        if (_failure is null) SetResult(_result!);
        else SetException(_failure);
    }

    protected abstract bool NeedsMemory(in Answer answer);

    protected abstract bool TryRead(in Answer answer, [MaybeNullWhen(false)] out T result);

    protected abstract Exception FailureOf(ErrorReply error);

    protected abstract Exception NoMemory();

    private bool TryReserve(in Answer answer)
    {
        if (memory is null || answer.Type == FrameType.Error || !NeedsMemory(answer)) return true;
        if (!memory.TryAdd(answer.Body.Length)) return false;
        ReservedBytes = answer.Body.Length;
        return true;
    }
}
