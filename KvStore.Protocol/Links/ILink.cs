using System.IO.Pipelines;

namespace KvStore.Protocol.Links;

/// <summary>The byte stream of one connection, in both directions. The implementation decides which threads serve its socket.</summary>
internal interface ILink : IDisposable
{
    /// <summary>What has been received.</summary>
    PipeReader Input { get; }

    /// <summary>Bytes that the socket has taken.</summary>
    long BytesSent { get; }

    /// <summary>Whether the link schedules fairly by itself: it yields to other connections even if it always has more input.</summary>
    bool TakesTurns { get; }

    /// <summary>How often a read has left the socket empty. Only the links of a node count that.</summary>
    internal int EmptyReads => 0;

    /// <summary>Whether a byte has arrived, even if a reset hides it. Only a client's socket tells.</summary>
    internal bool HasReceived => false;

    /// <summary>Sends everything, one call at a time. False if the socket takes nothing any more.</summary>
    /// <param name="bytes">Must stay as they are until the call has ended.</param>
    ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes);

    /// <summary>Nothing more will be sent. Not during <see cref="SendAsync"/>.</summary>
    void EndSending();

    /// <summary>Gives the link precedence over the others that <see cref="TakesTurns"/> with it.</summary>
    internal void Prioritize(LinkPriority priority)
    {
    }
}
