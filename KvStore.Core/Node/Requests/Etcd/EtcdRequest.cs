using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Etcd;

/// <summary>A call that an etcd listener has authorized. Every node runs it, with a listener or not, because any may be the primary.</summary>
internal readonly ref struct EtcdRequest : IRequest<EtcdRequest>
{
    private readonly ReadOnlySpan<byte> _body;

    private EtcdRequest(ReadOnlySpan<byte> body) => _body = body;

    /// <summary>A call counts as a write until it is parsed. Then <see cref="RoutedEtcdCall"/> has its real type.</summary>
    public static FrameType Type => FrameType.EtcdWrite;

    public static RequestKind? Kind => null;

    public static EtcdRequest Of(ReadOnlySpan<byte> body) => new(body);

    void IRequest<EtcdRequest>.Run(Coordinator coordinator, in RequestContext context)
    {
        try
        {
            var call = EtcdCall.Parser.ParseFrom(_body);
            new RoutedEtcdCall(coordinator, context, _body, call, EtcdValidation.Of(call)).Start();
        }
        catch (Exception invalid) when (invalid is InvalidProtocolBufferException or EtcdException)
        {
            throw new WireException(WireError.Malformed, invalid.Message);
        }
    }
}
