using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.ServiceReports.Requests;

/// <summary>Takes the report of a service.</summary>
internal readonly ref struct AddServiceReport(ServiceReport report) : IRequest<AddServiceReport>
{
    public static FrameType Type => FrameType.ServiceReport;

    public static RequestKind? Kind => null;

    public static AddServiceReport Of(ReadOnlySpan<byte> body) => new(ServiceReport.Decode(body));

    void IRequest<AddServiceReport>.Run(Coordinator coordinator, in RequestContext context)
    {
        var fault = report.Fault is { } malformed
            ? new RequestFault(KvError.InvalidRequest, malformed)
            : coordinator.ServiceReports.Add(context.Principal?.Token?.Name ?? "", report) ?? IsolationOf(coordinator);
        if (fault is { } refusal) coordinator.Refuse<AddServiceReport>(context, refusal);
        else context.Reply(FrameType.ServiceReportReply, []);
    }

    /// <summary>A node that cannot pass a report on keeps it, but makes the service try another node.</summary>
    private static RequestFault? IsolationOf(Coordinator coordinator)
    {
        var members = coordinator.ThisNode.Topology.Members;
        return members.Count(member => coordinator.Heartbeats.IsAlive(member.Id)) * 2 > members.Length
            ? null
            : new RequestFault(KvError.NoQuorum, "this node cannot pass the report to a majority of the nodes");
    }
}
