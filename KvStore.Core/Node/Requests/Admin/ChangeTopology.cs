using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>
/// Asks for a change of the topology, or for its plan. Answered by a <see cref="ChangeReply"/>. A retry after a lost reply is safe: it finds the change that
/// the first attempt began.
/// </summary>
internal readonly ref struct ChangeTopology(ChangeRequest change) : IRequest<ChangeTopology>
{
    private readonly ChangeRequest _change = change;

    public static FrameType Type => FrameType.ChangeTopology;

    public static RequestKind? Kind => null;

    public static ChangeTopology Of(ReadOnlySpan<byte> body) => new(ChangeRequest.Decode(body));

    void IRequest<ChangeTopology>.Run(Coordinator coordinator, in RequestContext context)
    {
        using var rental = SpareBuffers.Rent(out var body);
        _change.Encode(body);
        coordinator.Route(new RoutedChange(coordinator, context, _change, body.Written));
    }
}
