using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// Bytes that outlive the call that brought them, in a rented array (<see cref="FrameMemory"/>) or in one of their own. The handler of the event releases them,
/// once.
/// </summary>
internal sealed class PooledBytes
{
    private readonly byte[] _array;
    private readonly bool _isRented;

    private PooledBytes(byte[] array, int length, bool isRented) => (_array, Length, _isRented) = (array, length, isRented);

    public ReadOnlySpan<byte> Span => _array.AsSpan(0, Length);

    public ReadOnlyMemory<byte> Memory => _array.AsMemory(0, Length);

    public int Length { get; }

    /// <summary>The array that begins with these bytes, which the caller may keep. Null if it is rented.</summary>
    public byte[]? OwnArray => _isRented ? null : _array;

    /// <summary>Takes ownership of an array, of which the first <paramref name="length"/> bytes count.</summary>
    public static PooledBytes Of(byte[] array, int length) => new(array, length, isRented: false);

    /// <summary>Takes over an array of <see cref="FrameMemory.Rent"/>.</summary>
    public static PooledBytes Rented(byte[] array, int length) => new(array, length, isRented: true);

    public static PooledBytes CopyOf(ReadOnlySpan<byte> bytes)
    {
        var array = FrameMemory.Rent(Math.Max(bytes.Length, 1));
        bytes.CopyTo(array);
        return Rented(array, bytes.Length);
    }

    public void Release()
    {
        if (_isRented) FrameMemory.Return(_array);
    }
}
