using System.ComponentModel;

namespace KvStore.Protocol.Messages;

// WriteOptions.RequestId was a ReadOnlyMemory<byte>. Bytes count as an encoded id. A node refuses bytes that are none, as commit f1293fbd refused every id.
public readonly partial record struct IdempotencyId
{
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int Length => Encoded.Length;

    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool IsEmpty => Encoded.IsEmpty;

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ReadOnlySpan<byte> Span => Encoded.Span;

    [EditorBrowsable(EditorBrowsableState.Never)]
    public static implicit operator IdempotencyId(ReadOnlyMemory<byte> encoded) => new(encoded);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public static implicit operator IdempotencyId(Memory<byte> encoded) => new(encoded);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public static implicit operator IdempotencyId(byte[]? encoded) => new(encoded);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public static implicit operator ReadOnlyMemory<byte>(IdempotencyId id) => id.Encoded;

    [EditorBrowsable(EditorBrowsableState.Never)]
    public byte[] ToArray() => Encoded.ToArray();
}
