using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.ServiceReports.Requests;

/// <summary>Gathers the reports for a prefix from all nodes. Answered by a <see cref="ServicesReply"/>.</summary>
internal readonly ref struct ListServices(byte[] prefix) : IRequest<ListServices>
{
    public static FrameType Type => FrameType.Services;

    public static RequestKind? Kind => null;

    public static ListServices Of(ReadOnlySpan<byte> body) => body.Length <= Limits.KeyBytes
        ? new(body.ToArray())
        : throw new WireException(WireError.Malformed, $"a prefix has at most {Limits.KeyBytes} bytes");

    void IRequest<ListServices>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (context.By != Identity.Node) new GatheredReports(coordinator, context, prefix).Ask(Type, prefix);
        else context.Reply(FrameType.ServicesReply, coordinator.ServiceReports.Read(prefix).Encode);
    }

    private sealed class GatheredReports(Coordinator coordinator, in RequestContext context, byte[] prefix)
        : RequestToAll<ServicesReply>(coordinator, context)
    {
        private long NowMs => Coordinator.ServiceReports.NowMs;

        protected override ServicesReply Read(ushort node, in Answer answer)
        {
            if (Keep(answer) is null && answer.TryRead(FrameType.ServicesReply, ServicesReply.Decode, out var share))
                return share.Shifted(NowMs);
            return new ServicesReply([], [(node, ReportCoverage.Missing)]);
        }

        protected override void End()
        {
            ForgetAnswers();
            var reply = ServicesReply.Merge(Answers).Shifted(-NowMs).SeenBy(Context.Principal?.Token, prefix);
            Context.Reply(FrameType.ServicesReply, reply.Encode);
        }
    }
}
