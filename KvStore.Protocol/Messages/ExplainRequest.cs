using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Asks where a key lives, and what every replica knows about it: u16 n + n bytes key.</summary>
internal sealed record ExplainRequest(ReadOnlyMemory<byte> Key)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bytes16(Key.Span);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ExplainRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new ExplainRequest(reader.ReadBytes16().ToArray());
        reader.End();
        return request;
    }
}
