using System.Buffers;
using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Joining;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Membership.Recovery;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership;

/// <summary>Answers the membership requests of operators on this host and of other nodes. It also works while no node runs.</summary>
internal sealed class MembershipHandler : IDisposable
{
    /// <summary>The largest recovery order holds the topology of the largest cluster. Only the writes of previous members can be larger.</summary>
    private const int MaxBytes = 1 << 20;

    private static readonly TimeSpan s_mergeTimeout = TimeSpan.FromSeconds(1);

    private readonly NodeLifecycle _lifecycle;
    private readonly IPlatform _platform;
    private readonly KvdConfig _config;
    private readonly ILogger _log;
    private readonly BootstrapAndJoin _bootstrap;
    private readonly JoinResponder _joins;
    private readonly ForcedRecovery _recovery;

    /// <summary>Runs the operator's commands one at a time.</summary>
    private readonly SemaphoreSlim _commands = new(1);

    public MembershipHandler(NodeLifecycle lifecycle, IPlatform platform, KvdConfig config, ILogger log)
    {
        (_lifecycle, _platform, _config, _log) = (lifecycle, platform, config, log);
        _bootstrap = new BootstrapAndJoin(lifecycle, platform, config, log);
        _joins = new JoinResponder(lifecycle, _bootstrap, config.NodeName, platform, log);
        _recovery = new ForcedRecovery(lifecycle, config.NodeName, platform, log);
    }

    /// <summary>Why this node cannot answer requests for data yet.</summary>
    public string Progress => _bootstrap.Static is { Reason: var reason } ? $"this node waits for its cluster: {reason}"
        : _bootstrap.JoinClient is not { Last: var last } ? "this node is not a member of a cluster yet"
        : last.Size == 0 ? "this node has asked to join a cluster, and waits for the answer"
        : $"this node waits for the bootstrap: {last.Arrived.Count} of {last.Size} nodes have joined"
            + (last.BlockedReason.Length > 0 ? $", and {last.BlockedReason}" : "");

    /// <summary>What to do about <see cref="Progress"/>. The operator must not bootstrap a second cluster for a waiting node.</summary>
    public string Advice => _bootstrap.Static is not null ? "the node retries by itself. After a change of its configuration or secret, restart kvd"
        : _bootstrap.JoinClient is null ? KvError.NotInitialized.Advice()
        : "this node gets in by itself when all nodes have come and reach each other. Type 'sudo kvctl cluster join' on the hosts that are missing";

    /// <summary>The key of the cluster that this seed node bootstraps. Null if there is none, or if it will be open.</summary>
    public TlsKey? BootstrapKey => _bootstrap.Static?.Key ?? _bootstrap.JoinClient?.Key;

    public static bool Takes(FrameType type) =>
        RequestTypes.Find(type)?.Server == RequestServer.Membership
        || (PeerFrame)type is PeerFrame.JoinApplication or PeerFrame.Survey or PeerFrame.ForceRecovery or PeerFrame.OldWalMerge or PeerFrame.Supersede
        or PeerFrame.Probe
            or PeerFrame.CompareStarts;

    /// <inheritdoc cref="BootstrapAndJoin.Start"/>
    public void Start() => _bootstrap.Start();

    /// <inheritdoc cref="BootstrapAndJoin.OnListening"/>
    public void OnListening() => _bootstrap.OnListening();

    /// <summary>Replies later, from another thread, because these requests wait for disks and other nodes.</summary>
    public void Handle(in RequestFrame request)
    {
        if (request.Body.Length > MaxBytes && (PeerFrame)request.Type is not (PeerFrame.OldWalMerge or PeerFrame.CompareStarts))
        {
            var message = $"a request of type {(byte)request.Type} has at most {MaxBytes} bytes, and this one has {request.Body.Length}";
            request.Context.Reply(ErrorReply.Refusal(KvError.TooLarge, message, isWrite: true));
            return;
        }

        if (!request.Context.Sink.TryKeep(request.Body.Length))
        {
            const string reason = "unanswered requests take too much of this node's memory";
            _lifecycle.Node?.Coordinator.NoteOverload(reason);
            request.Context.Reply(ErrorReply.Refusal(KvError.Overloaded, reason, isWrite: true));
            return;
        }

        var (type, context, body) = (request.Type, request.Context, PooledBytes.CopyOf(request.Body));
        _ = _platform.RunAsync(() => ReplyAsync(type, context, body));
    }

    public void Dispose()
    {
        _bootstrap.Dispose();
        _recovery.Dispose();
        _commands.Dispose();
    }

    private async Task ReplyAsync(FrameType type, RequestContext context, PooledBytes body)
    {
        try
        {
            var encode = await AnswerAsync(type, context.By, body.Memory);
            context.Reply(type + 1, encode);
        }
        catch (KvException refusal)
        {
            var outcome = refusal.Outcome == Outcome.Unknown ? Outcome.Unknown : Outcome.NotApplied;
            context.Reply(ErrorReply.Refusal(refusal.Code, refusal.Message, isWrite: true) with { Advice = refusal.Advice, Outcome = outcome });
        }
        catch (WireException malformed)
        {
            context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, malformed.Message, isWrite: true));
        }
        catch (Exception e)
        {
            _log.LogError(e, "a membership request failed");
            context.Reply(ErrorReply.Refusal(KvError.Internal, e.Message, isWrite: true) with { Outcome = Outcome.Unknown });
        }
        finally
        {
            body.Release();
            context.Sink.Forget(body.Length);
        }
    }

    private async Task<Action<IBufferWriter<byte>>> AnswerAsync(FrameType type, Identity by, ReadOnlyMemory<byte> body)
    {
        var cluster = _lifecycle.Cluster;
        switch ((PeerFrame)type)
        {
            case PeerFrame.JoinApplication:
                return (await _joins.AdmitAsync(JoinApplication.Decode(body.Span), by)).Encode;
            case PeerFrame.Probe:
                return await AddressProbe.AnswerAsync(body, cluster, _lifecycle.Identity, _platform.Members);
            case PeerFrame.Survey:
                return _recovery.Answer(body.Span).Encode;
            case PeerFrame.ForceRecovery:
                await _recovery.ObeyAsync(body);
                return _ => { };
            case PeerFrame.Supersede:
                _lifecycle.Supersede(Encoding.UTF8.GetString(MemberSignature.PayloadOf(cluster, PeerFrame.Supersede, body.Span)));
                return _ => { };
            case PeerFrame.CompareStarts:
                var starts = MemberSignature.PayloadOf(cluster, PeerFrame.CompareStarts, body.Span);
                var node = _lifecycle.Node ?? throw new KvException(KvError.Unavailable, "this node takes no part in its cluster now");
                return node.Coordinator.CompareStarts(starts);
            case PeerFrame.OldWalMerge:
                var merged = await MergeAsync(OldWalBatch.Decode(MemberSignature.PayloadOf(cluster, PeerFrame.OldWalMerge, body.Span)));
                return output => OldWalBatch.EncodeReply(output, merged);
        }

        if (by == Identity.Operator) return await RunCommandAsync(type, body);
        throw new KvException(KvError.Unauthorized, "this node accepts commands for bootstrap, join, invitations, the secret, forced recovery and admission "
            + "only through its local socket")
        {
            Advice = $"on the host of that node, add sudo and --endpoints {_config.LocalSocket}",
        };
    }

    private async Task<Action<IBufferWriter<byte>>> RunCommandAsync(FrameType type, ReadOnlyMemory<byte> body)
    {
        if (type == FrameType.Recover && _lifecycle.Cluster is null) throw new KvException(KvError.NotInitialized, Progress);
        if (type == FrameType.Recover) return (await _recovery.RunAsync(RecoverRequest.Decode(body.Span))).Encode;
        if (type == FrameType.Accept) return Accept(AcceptRequest.Decode(body.Span).Risk).Encode;
        if (type == FrameType.Secret) return Secret(body);
        await _commands.WaitAsync();
        try
        {
            if (type == FrameType.Invite) return (await _joins.InviteAsync(InviteRequest.Decode(body.Span))).Encode;
            if (type == FrameType.ChangeKey)
            {
                var request = ChangeKeyRequest.Decode(body.Span);
                if (_lifecycle is not { Cluster: { } cluster, Node: { } node }) throw new KvException(KvError.NotInitialized, Progress);
                await new KeyRotation(_lifecycle, _platform, _log).RunAsync(request, cluster, node);
                return _ => { };
            }

            if (type == FrameType.Init) await _bootstrap.InitAsync(InitRequest.Decode(body.Span));
            else await _bootstrap.JoinAsync(JoinRequest.Decode(body.Span));
            return _joins.Describe().Encode;
        }
        finally
        {
            _commands.Release();
        }
    }

    private Action<IBufferWriter<byte>> Secret(ReadOnlyMemory<byte> body)
    {
        if (!body.IsEmpty) throw new KvException(KvError.InvalidRequest, "a Secret request must have an empty body");
        var cluster = _lifecycle.Cluster ?? throw new KvException(KvError.NotInitialized, Progress);
        if (!cluster.Topology.IsSecured) throw new KvException(KvError.InvalidRequest, "this cluster is open, so its secret admits no node");
        _log.LogInformation("an operator has read the cluster's secret");
        return output => output.Write(cluster.Secret.Span);
    }

    private AcceptReply Accept(AcceptedRisk risk)
    {
        if (_lifecycle.Cluster is null) throw new KvException(KvError.NotInitialized, Progress);
        if (_lifecycle.Node is not { } node)
        {
            if (_lifecycle.OwnQuarantineReason is not { Length: > 0 } reason) throw new KvException(KvError.Starting, NodeLifecycle.Starting);
            throw new KvException(KvError.Unavailable, $"{_config.NodeName} is quarantined: {reason}")
            {
                Advice = "'kvctl cluster status' says what to do first",
            };
        }

        if (risk == AcceptedRisk.Rollback) return new AcceptReply(node.Coordinator.AcknowledgeRollbacks());
        if (!_lifecycle.TryAdmitClone()) return new AcceptReply([]);
        _log.LogWarning("an operator has admitted this node's cloned directory");
        return new AcceptReply([_config.NodeName]);
    }

    /// <summary>Merges fast writes of a previous member. Returns the time up to which the cluster has them, when it has all or after a timeout.</summary>
    private async Task<ulong> MergeAsync(OldWalBatch batch)
    {
        if (_lifecycle.Node is not { } node) throw new KvException(KvError.Starting, $"{_config.NodeName} is starting");
        if (node.Topology.Find(batch.Author) is { } member)
            throw new KvException(KvError.InvalidRequest, $"{member.Name} is a member, and sends its writes itself");
        var merged = node.Coordinator.MergeOldWal(batch.Author, batch.Message);
        await _platform.WaitUntilAsync(() => merged() >= batch.Through, s_mergeTimeout);
        return merged();
    }
}
