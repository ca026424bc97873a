using System.Collections.Concurrent;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.ServiceReports.Requests;

/// <summary>
/// Fetches the reports of each peer once after a start. A silent service repeats nothing, so restarting the nodes in
/// turn would otherwise make them forget it.
/// </summary>
internal sealed class ReportCatchUp(Coordinator coordinator) : IReplySink
{
    private const long TimeoutNs = 5 * NodeServices.SecondNs;

    /// <summary>The peers that have answered, or are being asked.</summary>
    private readonly ConcurrentDictionary<NodeId, bool> _asked = [];

    public void Register(NodeServices services) => services.Every(NodeServices.SecondNs, Ask);

    public void Reply(ulong requestId, in Answer answer)
    {
        if (answer.TryRead(FrameType.ServicesReply, ServicesReply.Decode, out var share))
            coordinator.ServiceReports.Adopt(share);
        else _asked.TryRemove(new NodeId((ushort)requestId), out _);
    }

    private void Ask()
    {
        var node = coordinator.ThisNode;
        foreach (var peer in node.Topology.Members.Select(member => member.Id))
        {
            if (peer == node.Self || !coordinator.Heartbeats.IsAlive(peer) || !_asked.TryAdd(peer, true)) continue;
            var context = new RequestContext { Sink = this, Id = peer.Value, DeadlineNs = node.NowNs + TimeoutNs };
            coordinator.Route(
                new RequestToNode(coordinator, context, FrameType.Services, [], peer, isReplaceable: true));
        }
    }
}
