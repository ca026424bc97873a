using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>Where the answer to a request goes. Any thread; must not block; the answer is copied before it returns. A closed connection swallows it.</summary>
public interface IReplySink
{
    void Reply(ulong requestId, in Answer answer);

    /// <summary>Whether somebody waits for the answer. A long read whose client has left can end.</summary>
    bool IsOpen => true;

    /// <summary>How large the answer to a read may be now. A larger one would be refused, so its value need not be read.</summary>
    int CapacityBytes => int.MaxValue;

    /// <summary>Whether there will be more room if the request waits. Not if the request itself keeps what takes the room.</summary>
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

    /// <summary>They are kept no longer.</summary>
    void Forget(int bytes)
    {
    }
}
