using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// A request to a node: a value that lives no longer than the call. Gets and writes read their keys and values in place. A new kind of request is a type that
/// implements this, a row in <see cref="Protocol.Wire.RequestTypes"/>, and a line in <see cref="RequestFrame.SubmitTo"/>.
/// </summary>
/// <typeparam name="TSelf">The type itself.</typeparam>
internal interface IRequest<TSelf>
    where TSelf : IRequest<TSelf>, allows ref struct
{
    /// <summary>The type of its frame. If there are two, the one that may have an effect.</summary>
    static abstract Protocol.Wire.FrameType Type { get; }

    /// <summary>The kind under which metrics count a request that is refused as a whole. Null if they do not count it.</summary>
    static abstract RequestKind? Kind { get; }

    /// <summary>The request that a frame of kvd's protocol holds.</summary>
    /// <exception cref="Protocol.Wire.WireException">Truncated or malformed.</exception>
    static abstract TSelf Of(ReadOnlySpan<byte> body);

    /// <summary>Answers the request, now or later. It never blocks. An exception becomes the answer.</summary>
    internal void Run(Coordinator coordinator, in RequestContext context);
}
