using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// What became of a request, read in place. An answer has the same form whether it was made here or by another node, so that nodes and clients of
/// kvd's protocol get it as it is; who speaks another one reads it with <see cref="TryRead"/>.
/// </summary>
public readonly ref struct Answer(FrameType type, ReadOnlySpan<byte> body)
{
    public FrameType Type { get; } = type;

    public ReadOnlySpan<byte> Body { get; } = body;

    /// <summary>Why there is no result: the error that the answer is, or that it cannot be read.</summary>
    public ErrorReply Error => Type == FrameType.Error && PeerBody.TryRead(Body, ErrorReply.Decode, out var error)
        ? error
        : new ErrorReply { Code = KvError.Internal, Message = "the answer of another node cannot be read", Retryable = true };

    /// <summary>The result; false if there is none: see <see cref="Error"/>.</summary>
    /// <param name="due">What answers the request.</param>
    /// <param name="decode">Of that message: throws <see cref="WireException"/> and nothing else.</param>
    /// <param name="result">What the message says.</param>
    public bool TryRead<T>(FrameType due, Func<ReadOnlySpan<byte>, T> decode, [MaybeNullWhen(false)] out T result)
    {
        result = default;
        return Type == due && PeerBody.TryRead(Body, decode, out result);
    }
}
