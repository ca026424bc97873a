using System.Collections.Immutable;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>
/// The other side of a <see cref="JoinClient"/>: a seed node or a member prints invitations, and answers the
/// applications.
/// </summary>
internal sealed class JoinResponder(
    NodeLifecycle lifecycle, BootstrapAndJoin bootstrap, string name, IPlatform platform, ILogger log)
{
    /// <summary>The time for another member to probe the new node.</summary>
    private static readonly TimeSpan s_relayTimeout = TimeSpan.FromSeconds(3);

    /// <summary>After a forced recovery, the partition of the topology has a majority again within this time.</summary>
    private static readonly TimeSpan s_majorityTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Added to the random boot number, this count gives each invitation its own serial number.</summary>
    private uint _invitations;

    /// <summary>Returns the progress of this node's bootstrap or join, for kvctl.</summary>
    public InitReply Describe()
    {
        if (lifecycle.Cluster is { Topology: var topology })
        {
            return new InitReply
            {
                IsMember = true,
                Size = (ushort)topology.Members.Length,
                Nodes = [.. topology.Members
                    .Select(member => new InitMember(member.Id.Value, member.Name, member.Address))],
                Operation = topology.Operations.LastOrDefault(operation => operation.Brings == lifecycle.Self.Value),
            };
        }

        var client = bootstrap.JoinClient!;
        var (pending, last) = (client.Pending, client.Last);
        return new InitReply
        {
            Size = (ushort)last.Size,
            Nodes = [.. last.Arrived.Select(node => new InitMember(0, node.Name, node.Address))],
            Invitation = pending.Plan is not null && HostPort.TryParse(pending.Address, out var address)
                ? $"{new Invitation(address, client.Key?.Pin, pending.Invitation)}"
                : "",
            Obstacle = last.BlockedReason,
        };
    }

    /// <exception cref="KvException">No node can join through this one now.</exception>
    public async Task<InitReply> InviteAsync(InviteRequest request)
    {
        if (lifecycle.Cluster is not { Topology: var topology } cluster)
            throw new KvException(
                KvError.NotInitialized, "this node is not a member of a cluster, so it cannot invite others");
        if (Change.DepartureOf(topology, request.Replaced) is { } done) return Describe() with { Operation = done };
        var names = string.Join(", ", topology.Members.Select(member => member.Name));
        var replaced = request.Replaced.Length == 0
            ? null
            : topology.Members.FirstOrDefault(member => member.Name == request.Replaced)
                ?? throw new KvException(
                    KvError.NotFound, $"no member is called {request.Replaced}. There are {names}");
        if (topology.Find(lifecycle.Self) is not { } self || !HostPort.TryParse(self.Address, out var address))
            throw Invalid($"the cluster does not know an address of {name}");

        // A join changes the topology, which needs a majority.
        await platform.WaitUntilAsync(() => lifecycle.Node is not { CanChangeMembers: false }, s_majorityTimeout);
        if (lifecycle.Node is { CanChangeMembers: false, Health.Sentence: var sentence })
            throw new KvException(KvError.NoQuorum, $"no node can join now: {sentence}")
            {
                Advice = "'kvctl cluster status' says what to do first",
            };
        log.LogInformation(
            "issued an invitation for a new node{Instead}", replaced is null ? "" : $", to replace {replaced.Name}");
        var serial = (uint)lifecycle.Identity.Boot + Interlocked.Increment(ref _invitations);
        var proof = topology.Level.Number >= FeatureLevel.SpentCredentials
            ? Invitation.SingleProofOf(cluster.Secret.Span, platform.WallTime(), replaced?.Id ?? default, serial)
            : Invitation.ProofOf(cluster.Secret.Span, platform.WallTime(), replaced?.Id ?? default);
        return Describe() with
        {
            Invitation = $"{new Invitation(address, cluster.Credentials?.Cluster, proof)}",
            Operation = null,
        };
    }

    /// <summary>Answers a node that wants to join, or a member that asks for the cluster file.</summary>
    /// <exception cref="KvException">The application is refused.</exception>
    public async Task<JoinAnswer> AdmitAsync(JoinApplication application, Identity by)
    {
        var (cluster, seed) = (lifecycle.Cluster, bootstrap.JoinClient);
        if (cluster is null && bootstrap.Static is { } configured)
        {
            RequireGenuine(application, [configured.Secret]);
            return configured.Admit(application);
        }

        RequireGenuine(application, cluster?.MemberSecrets ?? (seed?.Pending.Plan is { } plan ? [plan.Secret] : null));
        var known = cluster?.Topology.Members.FirstOrDefault(member => member.Incarnation == application.Incarnation);
        var isKnown = cluster is null ? seed!.Barrier!.Has(application.Incarnation) : known is not null;

        // A bootstrap may take longer than the invitation lasts. But a member that has taken part has the cluster file,
        // and makes its own proofs.
        var mayBeLate = isKnown && (cluster is null
            || (cluster.Topology.Version == Topology.FirstVersion && lifecycle.Node?.HasMet(known!.Id) == false));
        if (!mayBeLate && Invitation.EndOf(application.Proof.Span) is var end && end <= platform.WallTime())
        {
            var command = CommandFor(cluster, application);
            throw new KvException(
                KvError.Unauthorized,
                $"the invitation ended at {end:u}: for a new one, type 'sudo kvctl cluster {command}' on {name}");
        }

        if (!isKnown && application is { Reached.Count: 0, Members.Count: 0 })
            log.LogInformation("{Name} at {Address} asks to join the cluster", application.Name, application.Address);
        if (cluster is null) return seed!.Barrier!.Admit(application, platform.Clock.BootTimeNs / 1_000_000);
        if (known is null)
            return await AddAsync(
                lifecycle.Node ?? throw new KvException(KvError.Starting, $"{name} is starting"),
                cluster.Topology, application, UnspentInvitationOf(application, cluster, by));

        // Incarnations are public, so the holder of a used invitation could pose as a member to get the secret.
        if (by == Identity.Joining && !Invitation.IsPermanent(application.Proof.Span))
        {
            if ((lifecycle.Node ?? throw new KvException(KvError.Starting, $"{name} is starting")).HasMet(known.Id))
                throw new KvException(KvError.Unauthorized, Change.InvitationSpent);
        }

        await RelocateAsync(known, application.Address);
        return new JoinAnswer { ClusterFile = lifecycle.Cluster!.Encode() };
    }

    /// <summary>Returns the fingerprint that the join of a new node spends, or 0 if it spends none.</summary>
    /// <exception cref="KvException">The invitation is used, or is that of the bootstrap.</exception>
    private static ulong UnspentInvitationOf(JoinApplication application, ClusterFile cluster, Identity by)
    {
        var topology = cluster.Topology;
        var proof = application.Proof.Span;
        if (topology.Level.Number < FeatureLevel.SpentCredentials || Invitation.IsPermanent(proof)) return 0;
        var fingerprint = Invitation.FingerprintOf(proof, cluster.Secret.Span);

        // A member that this topology lacks asks for the cluster file so. It has reached no node, and is not added.
        if (fingerprint is null && by != Identity.Joining && application.Reached.Count == 0) return 0;
        if (topology.CancelledJoins.Contains(application.Incarnation))
            throw new KvException(Change.JoinCancelled, Change.CancellationOf(application.Name));
        return fingerprint is { } single && !topology.Spent.Has(single)
            ? single
            : throw new KvException(KvError.Unauthorized, Change.InvitationSpent);
    }

    /// <summary>Returns the command that prints an invitation like the one in the application.</summary>
    private static string CommandFor(ClusterFile? cluster, JoinApplication application) => cluster is null ? "init"
        : cluster.Topology.Find(Invitation.ReplacedIn(application.Proof.Span)) is { } replaced
            ? $"replace {replaced.Name}"
            : "invite";

    private static KvException Invalid(string message) => new(KvError.InvalidRequest, message);

    /// <param name="known">
    /// The cluster's secrets, oldest first. Null if this node is neither a member nor a seed.
    /// </param>
    private void RequireGenuine(JoinApplication application, ImmutableArray<ReadOnlyMemory<byte>>? known)
    {
        if (application.Incarnation == lifecycle.Identity.Incarnation)
        {
            throw Invalid($"{application.Address} is this node itself, not the one that invites: "
                + "on its host, set network.listen, restart kvd, and repeat 'kvctl cluster init'");
        }

        if (!HostPort.TryParse(application.Address, out _)) throw Invalid($"'{application.Address}' is not HOST:PORT");
        if (known is not { } secrets)
            throw new KvException(
                KvError.NotInitialized, $"{name} is not a member of a cluster, and is not bootstrapping one");
        if (!Invitation.IsGenuine(application.Proof, secrets))
            throw new KvException(
                KvError.Unauthorized, "the invitation is one for another cluster, or was not copied exactly");

        // The answer holds the newest secret, and a node that knows only the old one may be the reason for the
        // rotation.
        if (secrets.Length > 1 && !Invitation.IsGenuine(application.Proof.Span, secrets[^1].Span))
            throw new KvException(KvError.Unavailable, "the cluster is changing its key: ask again in a moment");
    }

    /// <summary>
    /// Adds a member to a running cluster, as soon as it and the live members reach each other. The new node applies to
    /// one member, which relays the application so that each member probes the new node itself.
    /// </summary>
    private async Task<JoinAnswer> AddAsync(
        KvNode node, Topology topology, JoinApplication application, ulong invitation)
    {
        var (client, self) = (platform.Members, lifecycle.Identity.Incarnation);
        var applicant = new BootstrapCandidate(application.Incarnation, application.Name, application.Address);
        var members = topology.Members.Where(member => node.IsAlive(member.Id))
            .Select(member => new BootstrapCandidate(member.Incarnation, member.Name, member.Address)).ToList();
        var answer = new JoinAnswer
        {
            Size = members.Count + 1,
            Arrived = [.. members, applicant],
            BlockedReason = application.BlockedReason,
        };
        var hello = MemberClient.HelloOf(lifecycle.Identity);
        var reason = await client.BlockedReasonAsync(
            topology.NameOf(lifecycle.Self), hello, applicant, topology.Level, CancellationToken.None);
        if (reason.Length > 0) return answer with { BlockedReason = reason };

        // The replacement policy would refuse it, too, but the node would not learn that it needs a new incarnation.
        if (application.Members.Count > 0 && topology.CancelledJoins.Contains(application.Incarnation))
            throw new KvException(Change.JoinCancelled, Change.CancellationOf(application.Name));
        var predecessor = application.Members.Count == 0
            ? null
            : await ReplacementPolicy.PredecessorOfAsync(application, topology, async address =>
                await client.BlockedReasonAsync(
                    name, hello, applicant with { Address = address }, needed: null, CancellationToken.None) == "");
        if (members.Exists(member => !application.Reached.Contains(member.Incarnation))) return answer;
        var relayed = application with { Reached = [self], BlockedReason = "", Members = [] };
        var answers = await Task.WhenAll(members.Where(member => member.Incarnation != self).Select(member =>
            client.ApplyAsync(
                member.Address, hello, relayed, client.Timeouts.Scale(s_relayTimeout),
                lifecycle.Cluster!.Credentials, CancellationToken.None)));
        if (Array.Find(answers, other => other.BlockedReason.Length > 0) is { } blocked)
            return answer with { BlockedReason = blocked.BlockedReason };

        var joining = new NewMember(predecessor?.Name ?? application.Name, application.Address, application.Incarnation)
        {
            Zone = predecessor is { IsVacant: false } ? predecessor.Zone : application.Zone,
            Invitation = invitation,
        };
        var replaced = predecessor?.Id ?? Invitation.ReplacedIn(application.Proof.Span);
        ChangeRequest change = replaced.IsNone ? new ChangeRequest.Join(joining)
            : topology.Find(replaced) is { } old ? new ChangeRequest.Replace(old.Name, joining)
            : throw Invalid("the member that this invitation is to replace has left the cluster");
        await AwaitedChange.MakeAsync(node.Coordinator, change, platform.Clock);

        return answer;
    }

    /// <summary>
    /// Gives a member a new address, if it answers there and no other process answers as this member at the old one.
    /// </summary>
    private async Task RelocateAsync(ClusterMember member, string address)
    {
        if (member.Address == address || lifecycle.Node is not { } node) return;
        var boot = await BootAtAsync(address) ?? throw Invalid($"{name} does not reach it at {address}");
        if (await BootAtAsync(member.Address) is { } known && known != boot)
            throw Invalid(DuplicateNodeCheck.Explain(member));
        await AwaitedChange.MakeAsync(
            node.Coordinator, new ChangeRequest.Relocate(member.Name, address), platform.Clock);
        await platform.WaitUntilAsync(
            () => lifecycle.Cluster!.Topology.Find(member.Id)?.Address == address, AwaitedChange.ArrivesWithin);

        Task<ulong?> BootAtAsync(string at) =>
            platform.Members.BootAtAsync(
                at, member.Incarnation, lifecycle.Cluster!, lifecycle.Identity, CancellationToken.None);
    }
}
