using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Rotates the key of a secured cluster, or retires the previous key. Only a member's local socket accepts it. The reply is empty.
/// <code>
/// u8 flags (1 retire the previous key)
/// </code>
/// </summary>
internal sealed record ChangeKeyRequest(bool EndsOlder)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(EndsOlder);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ChangeKeyRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new ChangeKeyRequest(reader.ReadBool());
        reader.End();
        return request;
    }
}
