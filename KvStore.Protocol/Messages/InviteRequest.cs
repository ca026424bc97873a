using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks a member for an invitation. Only its local socket accepts it. The reply is an <see cref="InitReply"/>.
/// <code>
/// string replaced
/// </code>
/// </summary>
internal sealed record InviteRequest
{
    /// <summary>The name of the member that the new node replaces. Empty = it is an additional node.</summary>
    public string Replaced { get; init; } = "";

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.String(Replaced);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static InviteRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new InviteRequest { Replaced = reader.ReadString() };
        reader.End();
        return request;
    }
}
