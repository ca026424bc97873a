using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// A key or a value as an argument. A string, a UTF-8 literal, a byte array and <see cref="ReadOnlyMemory{T}"/> convert to it. A string is stored as UTF-8.
/// One with a lone surrogate, and null, cause an <see cref="ArgumentException"/> in the method that receives them.
/// </summary>
/// <remarks>There is no conversion back to bytes. With one, a call that passes an array would fit the overloads for both types equally well.</remarks>
public readonly struct KvBytes
{
    private readonly ReadOnlyMemory<byte>? _bytes;
    private readonly string? _text;

    private KvBytes(ReadOnlyMemory<byte>? bytes, string? text) => (_bytes, _text) = (bytes, text);

    public static implicit operator KvBytes(string text) => new(null, text);

    public static implicit operator KvBytes(byte[] bytes) => bytes is null ? default : new(bytes, null);

    public static implicit operator KvBytes(ReadOnlyMemory<byte> bytes) => new(bytes, null);

    public static implicit operator KvBytes(ReadOnlySpan<byte> bytes) => new(bytes.ToArray(), null);

    public override string ToString() => _text ?? Utf8Text.Display(_bytes.GetValueOrDefault().Span);

    /// <param name="name">The name of the caller's parameter.</param>
    internal ReadOnlyMemory<byte> Encode(string name) => _bytes ?? Utf8Text.Encode(_text ?? throw new ArgumentNullException(name), name);
}
