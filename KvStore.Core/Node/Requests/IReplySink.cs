using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// Receives the answer to a request, on any thread. It must not block, and must copy the answer before it returns. A closed connection drops the answer.
/// </summary>
internal interface IReplySink
{
    void Reply(ulong requestId, in Answer answer);

    /// <summary>Whether the client still waits for the answer. A long read can end when it does not.</summary>
    bool IsOpen => true;

    /// <summary>How large the answer to a read may be now. A larger one would be refused, so its value need not be read.</summary>
    int CapacityBytes => int.MaxValue;

    /// <summary>Whether waiting frees capacity. It does not if the request itself holds the memory.</summary>
    bool FreesCapacity => true;

    /// <summary>The answer to a request will have at least this size. The sink may take no further ones until it is there.</summary>
    void Announce(int bytes)
    {
    }

    /// <summary>Answers with an error.</summary>
    void Reply(ulong requestId, ErrorReply error)
    {
        using var body = new FrameBuffer();
        error.Encode(body);
        Reply(requestId, new Answer(FrameType.Error, body.Written));
    }

    /// <summary>Asks whether so many bytes may be kept for a request until its reply. False: it is refused as overloaded. Any thread.</summary>
    bool TryKeep(int bytes) => true;

    /// <summary>Releases bytes that <see cref="TryKeep"/> has granted.</summary>
    void Forget(int bytes)
    {
    }
}
