using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>A request that becomes several, each for one key, partition or node. It is answered once, when the last of them is.</summary>
internal abstract class ScatterGather(Coordinator coordinator, in RequestContext context) : IReplySink
{
    private readonly RequestContext _context = context;
    private int _left;
    private int _failed;
    private long _bytes;
    private int _kept;

    /// <summary>Whether its parts may have had an effect.</summary>
    protected virtual bool IsWrite => false;

    /// <summary>Whether a large answer always comes on a worker, which can then combine it, too.</summary>
    protected virtual bool IsAnsweredByWorker => false;

    protected Coordinator Coordinator => coordinator;

    protected NodeContext ThisNode => coordinator.ThisNode;

    /// <summary>The context of the whole request.</summary>
    protected ref readonly RequestContext Context => ref _context;

    /// <summary>Takes the answer to one part. Its request id is its position.</summary>
    public void Reply(ulong requestId, in Answer answer)
    {
        try
        {
            Interlocked.Add(ref _bytes, answer.Body.Length);
            Take((int)requestId, answer);
            OnPart();
        }
        catch (Exception cause)
        {
            Fail(cause);
        }
    }

    public bool IsOpen => _context.Sink.IsOpen;

    public int CapacityBytes => _context.Sink.CapacityBytes;

    public bool FreesCapacity => false;

    public bool TryKeep(int bytes) => _context.Sink.TryKeep(bytes);

    public void Forget(int bytes) => _context.Sink.Forget(bytes);

    /// <summary>Sets the number of parts. Call this before the first part is sent, because its answer may come at once.</summary>
    protected void Expect(int parts) => _left = parts;

    /// <summary>Adds parts. Call this while an answer is being taken, or before the first part is sent.</summary>
    protected void ExpectMore(int parts) => Interlocked.Add(ref _left, parts);

    /// <summary>
    /// Counts a part as done. Another thread combines large results, because the calling thread may serve the network, a shard or the heartbeats.
    /// </summary>
    protected void OnPart()
    {
        if (Interlocked.Decrement(ref _left) > 0) return;
        if (IsAnsweredByWorker || Interlocked.Read(ref _bytes) <= NodeContext.MaxBytesNow) End();
        else if (!ThisNode.LongWork.TryPost(_context.Client, 0, () => Run(End))) Continue(End);
    }

    /// <summary>Continues on another thread.</summary>
    protected void Continue(Action step) => ThisNode.Scheduler.Post(new WorkItem(() => Run(step)));

    /// <summary>Continues after a delay.</summary>
    protected void Continue(long pauseNs, Action step) => ThisNode.Scheduler.PostAfter(pauseNs, new WorkItem(() => Run(step)));

    /// <summary>Reserves memory for one part's answer until <see cref="ForgetAnswers"/>. The other answers may take until the deadline.</summary>
    /// <returns>The refusal, if there is no memory for it. Null if there is.</returns>
    protected ErrorReply? Keep(in Answer answer)
    {
        if (TryKeep(answer.Body.Length))
        {
            Interlocked.Add(ref _kept, answer.Body.Length);
            return null;
        }

        ThisNode.NoteRefusal(KvError.Overloaded, Failure.TooMuchWaits);
        return ErrorReply.Refusal(KvError.Overloaded, Failure.TooMuchWaits, isWrite: false);
    }

    /// <summary>Releases the memory of the answers.</summary>
    protected void ForgetAnswers() => Forget(Interlocked.Exchange(ref _kept, 0));

    protected RequestContext ContextOf(int position) => _context with { Sink = this, Id = (ulong)position, IsExcess = false };

    /// <summary>Keeps one part's answer. Any thread, and several at a time, but each position once.</summary>
    protected abstract void Take(int position, in Answer answer);

    /// <summary>Combines the answers, when all have arrived.</summary>
    protected abstract void End();

    /// <summary>Runs a step whose failure fails the request.</summary>
    protected void Run(Action step)
    {
        try
        {
            step();
        }
        catch (Exception cause)
        {
            Fail(cause);
        }
    }

    /// <summary>Answers may come on the thread of a shard, so a failure must not escape.</summary>
    private void Fail(Exception cause)
    {
        var fault = Failure.Of(cause, ThisNode.Log, _context.Trace);
        if (Interlocked.Exchange(ref _failed, 1) == 0) _context.Reply(Failure.NoVerdict(fault.Code, fault.Message, IsWrite, null));
    }
}
