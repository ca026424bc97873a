using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Tells an empty node to join a cluster. Only its local socket accepts it. The same request again reports the progress.
/// <code>
/// string invitation, string address
/// </code>
/// </summary>
internal sealed record JoinRequest
{
    /// <summary>Every invitation begins with this.</summary>
    public const string InvitationScheme = "kvd-join:";

    /// <summary>The invitation, as `kvctl cluster init` prints it.</summary>
    public required string Invitation { get; init; }

    /// <inheritdoc cref="InitRequest.Address"/>
    public string Address { get; init; } = "";

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.String(Invitation);
        writer.String(Address);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static JoinRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new JoinRequest { Invitation = reader.ReadString(), Address = reader.ReadString() };
        reader.End();
        return request;
    }
}
