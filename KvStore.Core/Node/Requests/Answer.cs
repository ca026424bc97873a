using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// The result of a request, read in place. An answer has the same form whether this node or another made it, so that nodes and native clients get it unchanged.
/// A listener of another protocol decodes it with <see cref="TryRead"/>.
/// </summary>
internal readonly ref struct Answer(FrameType type, ReadOnlySpan<byte> body)
{
    public FrameType Type { get; } = type;

    public ReadOnlySpan<byte> Body { get; } = body;

    /// <summary>The error that the answer holds, or an error that says that it is malformed.</summary>
    public ErrorReply Error => Type == FrameType.Error && PeerBody.TryRead(Body, ErrorReply.Decode, out var error)
        ? error
        : new ErrorReply { Code = KvError.Internal, Message = "the answer of another node cannot be read", Retryable = true };

    /// <summary>Decodes the result. Returns false if there is none: see <see cref="Error"/>.</summary>
    /// <param name="due">The expected frame type.</param>
    /// <param name="decode">Decodes that frame. It throws <see cref="WireException"/> and nothing else.</param>
    /// <param name="result">The decoded message.</param>
    public bool TryRead<T>(FrameType due, Func<ReadOnlySpan<byte>, T> decode, [MaybeNullWhen(false)] out T result)
    {
        result = default;
        return Type == due && PeerBody.TryRead(Body, decode, out result);
    }
}
