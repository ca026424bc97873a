using KvStore.Core.Node.Requests;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>A client's request in flight, which records its answer in the history.</summary>
internal abstract class ClientCall : IReplySink
{
    private bool _isAnswered;

    public abstract FrameType Type { get; }

    public required byte[] Body { get; init; }

    public int Node { get; set; }

    public long InvokedNs { get; set; }

    /// <summary>How long the node has to answer.</summary>
    public int TimeoutMs { get; set; }

    /// <summary>Is called with the reply.</summary>
    public Action<(FrameType Type, byte[] Body)>? Answered { get; set; }

    /// <summary>What the answer makes the client ask next; null: anything.</summary>
    public ClientCall? Next { get; protected set; }

    public void Reply(ulong requestId, in Answer answer)
    {
        Invariant.Check(!_isAnswered); // two replies to one request
        _isAnswered = true;
        Answered?.Invoke((answer.Type, answer.Body.ToArray()));
    }

    /// <summary>It will not be asked, although an earlier answer led to it.</summary>
    public virtual void GiveUp()
    {
    }

    /// <param name="reply">Null: none came.</param>
    public abstract void Record((FrameType Type, byte[] Body)? reply, long nowNs);
}
