using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Etcd;

/// <summary>What a call has computed.</summary>
/// <param name="Respond">Makes the response, once the writes are applied. The header has the revision after them.</param>
internal sealed record CallResult(Func<ResponseHeader, IMessage> Respond)
{
    /// <summary>The operations of one log entry. A call without any is complete.</summary>
    public WriteOperation[] Writes { get; init; } = [];

    /// <summary>What a range leaves to later parts.</summary>
    public RangeRest? Rest { get; init; }

    /// <summary>Whether the writes are to system records.</summary>
    public bool IsSystem { get; init; }

    /// <summary>The result if the writes fail because their lease has ended meanwhile. Null if that is an error.</summary>
    public CallResult? IfLeaseIsGone { get; init; }
}
