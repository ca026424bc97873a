using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Legacy;
using KvStore.Daemon.Membership.Bootstrap;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Membership.Recovery;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Legacy;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership;

/// <summary>Answers all requests about getting into a cluster: those of operators on this host, and those of other nodes that want to get in.</summary>
internal sealed class MembershipHandler(NodeLifecycle lifecycle, IFileSystem files, KvdConfig config, IClock clock, ILogger log) : IDisposable
{
    /// <summary>How long a change of the topology may take.</summary>
    private const long TimeoutNs = 3_000_000_000;

    /// <summary>The largest order holds the topology of the largest cluster. Only writes of former members can take more.</summary>
    private const int MaxBytes = 1 << 20;

    /// <summary>For another member, which tries to reach a new node.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    private readonly PeerTimeouts _timeouts = new(config.TimeoutMs);
    private readonly ClusterBootstrap _own = new(lifecycle, files, config, clock, log);
    private readonly ForcedRecovery _forcedRecovery = new(lifecycle, config.NodeName, clock, new PeerTimeouts(config.TimeoutMs), log);

    /// <summary>One order after the other.</summary>
    private readonly SemaphoreSlim _orders = new(1);

    private LegacyBootstrap? _bootstrap;

    /// <summary>Why this node cannot answer requests for data yet.</summary>
    public string Progress => _own.Newcomer is not { Last: var last } ? "this node is not a member of a cluster yet"
        : $"this node waits to get into its cluster: {last.Arrived.Count} of {last.Size} nodes have come{(last.BlockedReason.Length > 0 ? $", and {last.BlockedReason}" : "")}";

    /// <summary>What to do about <see cref="Progress"/>. A node that waits has lost nothing, and nobody should found a second cluster for it.</summary>
    public string Advice => _own.Newcomer is null ? KvError.NotInitialized.Advice()
        : "this node gets in by itself when all nodes have come and reach each other. Type 'sudo kvctl cluster join' on the hosts that are missing";

    /// <summary>Of the cluster that this node founds, as long as it waits for others. Null if there is none, or if it will be open.</summary>
    public TlsKey? BootstrapKey => _own.Newcomer?.Key;

    private DateTimeOffset WallTime => DateTimeOffset.FromUnixTimeMilliseconds(clock.WallMs);

    public static bool Takes(FrameType type) => type is FrameType.Init or FrameType.Join or FrameType.Invite or FrameType.Recover or FrameType.ChangeKey or FrameType.Accept
        or FrameType.Bootstrap
        || (PeerFrame)type is PeerFrame.Arrival or PeerFrame.Survey or PeerFrame.ForceRecovery or PeerFrame.Former or PeerFrame.GiveWay or PeerFrame.Probe
            or PeerFrame.CompareStarts;

    /// <inheritdoc cref="ClusterBootstrap.Start"/>
    public void Start()
    {
        _own.Start();
        _bootstrap = new LegacyBootstrap(new LegacyBootstrapSteps(lifecycle, _own, config, _orders), config);
    }

    /// <summary>Answers later, from another thread: disks and other nodes take their time.</summary>
    public void Handle(in RequestFrame request)
    {
        if (request.Body.Length > MaxBytes && (PeerFrame)request.Type is not (PeerFrame.Former or PeerFrame.CompareStarts))
        {
            request.Context.Reply(ErrorReply.Refusal(KvError.TooLarge, $"a request of type {(byte)request.Type} has at most {MaxBytes} bytes, and this one has {request.Body.Length}", isWrite: true));
            return;
        }

        if (!request.Context.Sink.TryKeep(request.Body.Length))
        {
            const string reason = "unanswered requests take too much of this node's memory";
            lifecycle.Node?.Coordinator.NoteOverload(reason);
            request.Context.Reply(ErrorReply.Refusal(KvError.Overloaded, reason, isWrite: true));
            return;
        }

        var (type, context, body) = (request.Type, request.Context, PooledBytes.CopyOf(request.Body));
        _ = Task.Run(async () =>
        {
            try
            {
                var encode = await AnswerAsync(type, context.By, body.Memory);
                context.Reply(type + 1, encode);
            }
            catch (KvException refusal)
            {
                context.Reply(ErrorReply.Refusal(refusal.Code, refusal.Message, isWrite: true) with { Advice = refusal.Advice, Outcome = refusal.Outcome == Outcome.Unknown ? Outcome.Unknown : Outcome.NotApplied });
            }
            catch (WireException malformed)
            {
                context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, malformed.Message, isWrite: true));
            }
            catch (Exception e)
            {
                log.LogError(e, "a request to found or join a cluster failed");
                context.Reply(ErrorReply.Refusal(KvError.Internal, e.Message, isWrite: true) with { Outcome = Outcome.Unknown });
            }
            finally
            {
                body.Release();
                context.Sink.Forget(body.Length);
            }
        });
    }

    public void Dispose()
    {
        _own.Dispose();
        _forcedRecovery.Dispose();
        _bootstrap?.Dispose();
        _orders.Dispose();
    }

    private async Task<Action<IBufferWriter<byte>>> AnswerAsync(FrameType type, Identity by, ReadOnlyMemory<byte> body)
    {
        switch ((PeerFrame)type)
        {
            case PeerFrame.Arrival:
                return (await AdmitAsync(JoinApplication.Decode(body.Span))).Encode;
            case PeerFrame.Probe:
                return await AddressProbe.AnswerAsync(body, lifecycle.Cluster, lifecycle.Identity, _timeouts);
            case PeerFrame.Survey:
                return _forcedRecovery.Answer(body.Span).Encode;
            case PeerFrame.ForceRecovery:
                await _forcedRecovery.ObeyAsync(body);
                return _ => { };
            case PeerFrame.GiveWay:
                lifecycle.GiveWay(Encoding.UTF8.GetString(MemberSignature.PayloadOf(lifecycle.Cluster, PeerFrame.GiveWay, body.Span)));
                return _ => { };
            case PeerFrame.CompareStarts:
                var starts = MemberSignature.PayloadOf(lifecycle.Cluster, PeerFrame.CompareStarts, body.Span);
                return (lifecycle.Node ?? throw new KvException(KvError.Unavailable, "this node takes no part in its cluster now")).Coordinator.CompareStarts(starts);
            case PeerFrame.Former:
                var merged = await MergeAsync(MemberSignature.PayloadOf(lifecycle.Cluster, PeerFrame.Former, body.Span).ToArray());
                return output => output.Write(BitConverter.GetBytes(merged));
        }

        if (type == FrameType.Bootstrap) return (await _bootstrap!.AnswerAsync(BootstrapRequest.Decode(body.Span))).Encode;
        return await ObeyAsync(type, by, body);
    }

    private async Task<Action<IBufferWriter<byte>>> ObeyAsync(FrameType type, Identity by, ReadOnlyMemory<byte> body)
    {
        if (by != Identity.Operator)
            throw new KvException(KvError.Unauthorized, "a node founds, joins or rescues a cluster, invites others, and accepts an old copy, only when it is told so through its local socket") { Advice = $"on the host of that node, add sudo and --endpoints {config.LocalSocket}" };
        if (type == FrameType.Recover && lifecycle.Cluster is null) throw new KvException(KvError.NotInitialized, Progress);
        if (type == FrameType.Recover) return (await _forcedRecovery.RunAsync(RecoverRequest.Decode(body.Span))).Encode;
        if (type == FrameType.Accept) return Accept(AcceptRequest.Decode(body.Span).Risk).Encode;
        await _orders.WaitAsync();
        try
        {
            if (type == FrameType.Invite) return (await InviteAsync(InviteRequest.Decode(body.Span))).Encode;
            if (type == FrameType.ChangeKey)
            {
                await ChangeKeyAsync(ChangeKeyRequest.Decode(body.Span));
                return _ => { };
            }

            if (type == FrameType.Init) await _own.FoundAsync(InitRequest.Decode(body.Span));
            else await _own.JoinAsync(JoinRequest.Decode(body.Span));
            return Answer().Encode;
        }
        finally
        {
            _orders.Release();
        }
    }

    private AcceptReply Accept(AcceptedRisk risk)
    {
        if (lifecycle.Cluster is null) throw new KvException(KvError.NotInitialized, Progress);
        if (lifecycle.Node is not { } node)
        {
            if (lifecycle.OwnQuarantineReason is not { Length: > 0 } reason) throw new KvException(KvError.Starting, NodeLifecycle.Starting);
            throw new KvException(KvError.Unavailable, $"{config.NodeName} is quarantined: {reason}") { Advice = "'kvctl cluster status' says what to do first" };
        }

        if (risk == AcceptedRisk.Rollback) return new AcceptReply(node.Coordinator.AcknowledgeRollbacks());
        if (!lifecycle.TryAdmitClone()) return new AcceptReply([]);
        log.LogWarning("an operator has admitted this node's cloned directory");
        return new AcceptReply([config.NodeName]);
    }

    private async Task<InitReply> InviteAsync(InviteRequest request)
    {
        if (lifecycle.Cluster is not { Topology: var topology } cluster) throw new KvException(KvError.NotInitialized, "this node is not a member of a cluster, so it cannot invite others");
        if (Change.DepartureOf(topology, request.Replaced) is { } done) return Answer() with { Operation = done };
        var replaced = request.Replaced.Length == 0 ? null : topology.Members.FirstOrDefault(member => member.Name == request.Replaced)
            ?? throw new KvException(KvError.NotFound, $"no member is called {request.Replaced}. There are {string.Join(", ", topology.Members.Select(member => member.Name))}");
        if (topology.Find(lifecycle.Self) is not { } self || !HostPort.TryParse(self.Address, out var address)) throw Invalid($"the cluster does not know an address of {config.NodeName}");
        await RequireMajorityAsync();
        log.LogInformation("an operator gets an invitation for another node{Instead}", replaced is null ? "" : $", instead of {replaced.Name}");
        return Answer() with { Invitation = $"{new Invitation(address, cluster.Credentials?.Cluster, Invitation.ProofOf(cluster.Secret.Span, WallTime, replaced?.Id ?? default))}", Operation = null };
    }

    /// <summary>
    /// First all members get to know the new key. Then the old one only lets clients in, until an operator ends it. If that was interrupted in the middle, the
    /// same order goes on with it.
    /// </summary>
    private async Task ChangeKeyAsync(ChangeKeyRequest request)
    {
        if (lifecycle is not { Cluster: { } cluster, Node: { } node }) throw new KvException(KvError.NotInitialized, Progress);
        var (secrets, isKnownToMembers) = (cluster.Secrets, cluster.Topology.IsOldKeyForClients);
        if (secrets.Length == 1 && request.EndsOlder) throw Invalid("the cluster has only one key. First 'sudo kvctl cluster rotate-key' makes another one");
        if (request.EndsOlder != isKnownToMembers)
        {
            throw Invalid(request.EndsOlder ? "not all members know the new key yet: repeat 'sudo kvctl cluster rotate-key' first"
                : "the cluster has a new key already. When all clients know it, 'sudo kvctl cluster rotate-key --finish' ends the old one");
        }

        if (secrets.Length == 1)
        {
            using var key = TlsKey.Draw();
            secrets = [secrets[0], key.Secret()];
            await ChangeSecretsAsync(node, new ChangeRequest.ChangeSecrets(secrets, IsOldForClients: false));
        }

        await ChangeSecretsAsync(node, request.EndsOlder ? new ChangeRequest.ChangeSecrets([secrets[^1]], IsOldForClients: false) : new ChangeRequest.ChangeSecrets(secrets, IsOldForClients: true));
        log.LogWarning("an operator {Act}", request.EndsOlder ? "ended the old key of the cluster" : "gave the cluster a new key");
    }

    private async Task ChangeSecretsAsync(KvNode node, ChangeRequest.ChangeSecrets change)
    {
        var version = lifecycle.Cluster!.Topology.Version;
        await AwaitedChange.MakeAsync(node.Coordinator, change, clock.BootTimeNs + TimeoutNs);
        for (var left = 50; left > 0 && lifecycle.Cluster!.Topology.Version == version; left--) await Task.Delay(TimeSpan.FromMilliseconds(100));
    }

    /// <summary>Whoever joins changes the topology, and needs a majority for that. After a rescue, the partition has one in a moment.</summary>
    private async Task RequireMajorityAsync()
    {
        for (var left = 30; left > 0 && lifecycle.Node is { CanChangeMembers: false }; left--) await Task.Delay(TimeSpan.FromMilliseconds(100));
        if (lifecycle.Node is { CanChangeMembers: false, Health.Sentence: var sentence }) throw new KvException(KvError.NoQuorum, $"no node can join now: {sentence}") { Advice = "'kvctl cluster status' says what to do first" };
    }

    private InitReply Answer()
    {
        if (lifecycle.Cluster is { Topology: var topology })
        {
            return new InitReply
            {
                IsMember = true,
                Size = (ushort)topology.Members.Length,
                Nodes = [.. topology.Members.Select(member => new InitMember(member.Id.Value, member.Name, member.Address))],
                Operation = topology.Operations.LastOrDefault(operation => operation.Brings == lifecycle.Self.Value),
            };
        }

        var (pending, last) = (_own.Newcomer!.Pending, _own.Newcomer.Last);
        return new InitReply
        {
            Size = (ushort)last.Size,
            Nodes = [.. last.Arrived.Select(node => new InitMember(0, node.Name, node.Address))],
            Invitation = pending.Plan is not null && HostPort.TryParse(pending.Address, out var address) ? $"{new Invitation(address, BootstrapKey?.Pin, pending.Invitation)}" : "",
            Obstacle = last.BlockedReason,
        };
    }

    /// <summary>Another node wants to get in.</summary>
    private async Task<JoinAnswer> AdmitAsync(JoinApplication arrival)
    {
        if (arrival.Incarnation == lifecycle.Identity.Incarnation) throw Invalid($"{arrival.Address} is this node itself, not the one that invites: on its host, set network.listen, restart kvd, and repeat 'kvctl cluster init'");
        if (!HostPort.TryParse(arrival.Address, out _)) throw Invalid($"'{arrival.Address}' is not HOST:PORT");
        var (cluster, seed) = (lifecycle.Cluster, _own.Newcomer);
        if ((cluster?.MemberSecrets ?? (seed?.Pending.Plan is { } plan ? [plan.Secret] : null)) is not { } secrets) throw new KvException(KvError.NotInitialized, $"{config.NodeName} is not a member of a cluster, and has founded none");
        if (!Invitation.IsGenuine(arrival.Proof, secrets)) throw new KvException(KvError.Unauthorized, "the invitation is one for another cluster, or was not copied exactly");

        // The answer holds the newest secret. Whoever knows only the old one may be the reason for the change.
        if (secrets.Length > 1 && !Invitation.IsGenuine(arrival.Proof.Span, secrets[^1].Span)) throw new KvException(KvError.Unavailable, "the cluster is changing its key: ask again in a moment");

        var isKnown = cluster?.Topology.Members.Any(member => member.Incarnation == arrival.Incarnation) ?? seed!.Barrier!.Has(arrival.Incarnation);

        // A founding may take longer than the invitation lasts. But a member that has taken part has the cluster file, and makes its own proofs.
        var mayBeLate = isKnown && (cluster is not { Topology: var topology }
            || (topology.Version == Topology.FirstVersion && lifecycle.Node?.HasMet(topology.Members.First(member => member.Incarnation == arrival.Incarnation).Id) == false));
        if (!mayBeLate && Invitation.EndOf(arrival.Proof.Span) is var end && end <= WallTime) throw new KvException(KvError.Unauthorized, $"the invitation ended at {end:u}: for a new one, type 'sudo kvctl cluster {OrderFor(cluster, arrival)}' on {config.NodeName}");
        if (!isKnown && arrival.Reached.Count == 0) log.LogInformation("{Name} at {Address} asks to join the cluster", arrival.Name, arrival.Address);
        if (cluster is null) return seed!.Barrier!.Admit(arrival, Environment.TickCount64);
        if (isKnown)
        {
            await RelocateAsync(cluster.Topology.Members.First(member => member.Incarnation == arrival.Incarnation), arrival);
            return new JoinAnswer { ClusterFile = lifecycle.Cluster!.Encode() };
        }

        return await AddAsync(lifecycle.Node ?? throw new KvException(KvError.Starting, $"{config.NodeName} is starting"), cluster.Topology, arrival);
    }

    /// <summary>What prints an invitation like the one that the node has.</summary>
    private static string OrderFor(ClusterFile? cluster, JoinApplication arrival) => cluster is null ? "init"
        : cluster.Topology.Find(Invitation.ReplacedIn(arrival.Proof.Span)) is { } replaced ? $"replace {replaced.Name}" : "invite";

    /// <summary>
    /// A cluster that has begun gets another member, as soon as that one and the others reach each other. The new node asks one member, and that one asks
    /// the others: each tries the way itself.
    /// </summary>
    private async Task<JoinAnswer> AddAsync(KvNode node, Topology topology, JoinApplication arrival)
    {
        var newcomer = new WaitingNode(arrival.Incarnation, arrival.Name, arrival.Address);
        var members = topology.Members.Where(member => node.IsAlive(member.Id)).Select(member => new WaitingNode(member.Incarnation, member.Name, member.Address)).ToList();
        var welcome = new JoinAnswer { Size = members.Count + 1, Arrived = [.. members, newcomer], BlockedReason = arrival.BlockedReason };
        var handshake = new Hello { Name = BuildInfo.Version, Incarnation = lifecycle.Identity.Incarnation, BootId = lifecycle.Identity.Boot };
        if (await Reachability.BlockedReasonAsync(topology.NameOf(lifecycle.Self), handshake, newcomer, topology.Level, _timeouts, CancellationToken.None) is { Length: > 0 } blockedReason) return welcome with { BlockedReason = blockedReason };
        if (members.Exists(member => !arrival.Reached.Contains(member.Incarnation))) return welcome;
        using var question = new FrameBuffer();
        (arrival with { Reached = [lifecycle.Identity.Incarnation], BlockedReason = "" }).Encode(question);
        var answers = await Task.WhenAll(members.Where(member => member.Incarnation != lifecycle.Identity.Incarnation).Select(member =>
            MemberClient.AskAsync(member.Address, handshake, (FrameType)PeerFrame.Arrival, question.Written.ToArray(), JoinAnswer.Decode, _timeouts.Scale(s_timeout), lifecycle.Cluster!.Credentials, CancellationToken.None)));
        if (Array.Find(answers, answer => answer.BlockedReason.Length > 0) is { } blocked) return welcome with { BlockedReason = blocked.BlockedReason };

        var joining = new NewMember(arrival.Name, arrival.Address, arrival.Incarnation) { Zone = arrival.Zone };
        var replaced = Invitation.ReplacedIn(arrival.Proof.Span);
        ChangeRequest change = replaced.IsNone ? new ChangeRequest.Join(joining)
            : topology.Find(replaced) is { } old ? new ChangeRequest.Replace(old.Name, joining)
            : throw Invalid("the member that this invitation is to replace has left the cluster");
        await AwaitedChange.MakeAsync(node.Coordinator, change, clock.BootTimeNs + TimeoutNs);
        return welcome;
    }

    /// <summary>A member has another address, if it answers at the new one, and nobody else does at the old one.</summary>
    private async Task RelocateAsync(ClusterMember member, JoinApplication arrival)
    {
        var moved = member with { Address = arrival.Address };
        if (member.Address == arrival.Address || lifecycle.Node is not { } node) return;
        var boot = await DuplicateNodeCheck.BootAtAddressOfAsync(moved, lifecycle.Cluster!, lifecycle.Identity, _timeouts, CancellationToken.None) ?? throw Invalid($"{config.NodeName} does not reach it at {arrival.Address}");
        if (await DuplicateNodeCheck.BootAtAddressOfAsync(member, lifecycle.Cluster!, lifecycle.Identity, _timeouts, CancellationToken.None) is { } known && known != boot) throw Invalid(DuplicateNodeCheck.Explain(member));
        await AwaitedChange.MakeAsync(node.Coordinator, new ChangeRequest.Relocate(member.Name, arrival.Address), clock.BootTimeNs + TimeoutNs);
        for (var left = 50; left > 0 && lifecycle.Cluster!.Topology.Find(member.Id)?.Address != arrival.Address; left--) await Task.Delay(TimeSpan.FromMilliseconds(100));
    }

    /// <summary>
    /// Merges fast writes of a node that is no member any more. Returns up to which time the cluster has them: when it has all, and after a second at the latest.
    /// </summary>
    private async Task<ulong> MergeAsync(byte[] body)
    {
        if (body.Length < OldWalHandoff.HeadBytes) throw Invalid("these are no writes of a former member");
        var (author, through) = (new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(body)), BinaryPrimitives.ReadUInt64LittleEndian(body.AsSpan(2)));
        if (lifecycle.Node is not { } node) throw new KvException(KvError.Starting, $"{config.NodeName} is starting");
        if (node.Topology.Find(author) is { } member) throw Invalid($"{member.Name} is a member, and brings its writes itself");
        var merged = node.Coordinator.MergeFormer(author, body.AsSpan(OldWalHandoff.HeadBytes));
        for (var left = 50; left > 0 && merged() < through; left--) await Task.Delay(TimeSpan.FromMilliseconds(20));
        return merged();
    }

    private static KvException Invalid(string message) => new(KvError.InvalidRequest, message);
}
