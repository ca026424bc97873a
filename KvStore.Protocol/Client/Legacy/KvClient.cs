using System.ComponentModel;
using System.Runtime.CompilerServices;
using KvStore.Protocol.Legacy;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

public sealed partial class KvClient
{
    private readonly Lock _hints = new();
    private ushort[] _lastLeaders = [];
    private ulong _hintEpoch;

    /// <summary>Asks one node to bootstrap an open cluster of <see cref="InitRequest.Members"/>, or to abort that.</summary>
    /// <param name="endpoint">"host:port". Null: the client's first endpoint.</param>
    [EditorBrowsable(EditorBrowsableState.Never)]
    [OverloadResolutionPriority(-1)]
    public async ValueTask<InitReply> InitAsync(
        InitRequest request, string? endpoint = null, TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        endpoint ??= _options.Endpoints[0];
        if (!request.IsLegacy)
            return await AskAsync(endpoint, new OtherRequest(FrameType.Init, request.Encode), InitReply.Decode, timeout, cancellation).ConfigureAwait(false);
        if (request.Members.Count == 0 || request.IsSecured || request.Size != 0 || request.Address.Length > 0)
            throw new KvException(
                KvError.InvalidRequest, "ClusterId and Abort need Members, and Members excludes Size, Address and IsSecured", Outcome.NotApplied);
        var bootstrap = new BootstrapRequest
        {
            Step = request.Abort ? BootstrapStep.Abort : BootstrapStep.Form,
            ClusterId = request.ClusterId,
            Partitions = request.Partitions == 0 ? Limits.DefaultPartitions : request.Partitions,
            Members = request.Members,
        };
        var reply = await AskAsync(endpoint, new OtherRequest(FrameType.Bootstrap, bootstrap.Encode), BootstrapReply.Decode, timeout, cancellation)
            .ConfigureAwait(false);
        return new InitReply
        {
            State = request.Abort ? InitState.Aborted : reply.IsFormed ? InitState.Committed : InitState.Pending,
            IsMember = reply.IsFormed,
            ClusterId = request.ClusterId,
            Partitions = reply.Partitions == 0 ? bootstrap.Partitions : reply.Partitions,
            Size = (ushort)request.Members.Count,
            Nodes = reply.Members,
            Obstacle = reply.Obstacle,
        };
    }

    /// <summary>Sends a request of the hidden <c>cluster init --nodes</c> to the client's first endpoint.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<BootstrapReply> BootstrapAsync(BootstrapRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(FirstEndpoint, new OtherRequest(FrameType.Bootstrap, request.Encode), BootstrapReply.Decode, timeout, cancellation);

    private TopologyReply WithHintEpoch(TopologyReply topology)
    {
        lock (_hints)
        {
            if (!_lastLeaders.AsSpan().SequenceEqual(topology.Leaders)) (_lastLeaders, _hintEpoch) = ([.. topology.Leaders], _hintEpoch + 1);
            return topology with { HintEpoch = _hintEpoch };
        }
    }
}
