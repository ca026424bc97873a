using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// Something that can be asked of a node: a value that lives no longer than the call. Gets and writes read their keys and values where they lie. A new kind of
/// request is a type that implements this, and a line in <see cref="RequestFrame.SubmitTo"/>.
/// </summary>
/// <typeparam name="TSelf">The type itself.</typeparam>
public interface IRequest<TSelf>
    where TSelf : IRequest<TSelf>, allows ref struct
{
    /// <summary>It may leave an effect behind: an error says what is known of that.</summary>
    static abstract bool IsWrite { get; }

    /// <summary>The kind under which metrics count a request that is refused as a whole. Null if they do not count it.</summary>
    static abstract RequestKind? Kind { get; }

    /// <summary>The request that a frame of kvd's protocol holds.</summary>
    /// <exception cref="Protocol.Wire.WireException">Truncated or malformed.</exception>
    static abstract TSelf Of(ReadOnlySpan<byte> body);

    /// <summary>Answers it, or sees to it that it is answered. Never blocks. What it throws becomes the answer.</summary>
    internal void Run(Coordinator coordinator, in RequestContext context);
}
