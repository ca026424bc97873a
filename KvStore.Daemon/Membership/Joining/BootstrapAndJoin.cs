using System.Net.Sockets;
using System.Numerics;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>Gets this node into a cluster, by `kvctl cluster init` or `kvctl cluster join`. The caller runs one command at a time.</summary>
/// <remarks>
/// <para>
/// `init` makes this node the seed. It draws the cluster's id and secret, and prints an <see cref="Invitation"/> that the secret signs. With that, `join`
/// makes other nodes apply to the seed. Each node records what it waits for (<see cref="PendingCluster"/>), so a restart continues the wait.
/// </para>
/// <para>
/// A <see cref="JoinClient"/> repeats its application, and probes the other waiting nodes. When the planned number of nodes all reach each other,
/// the seed's <see cref="BootstrapBarrier"/> forms the first topology. The cluster exists from the moment when the seed has written that to its cluster file.
/// Only then do the others get the file, from the seed or from each other. So a crash before that write binds no node, and one after it cannot lead to a
/// second cluster.
/// </para>
/// <para>A node joins a running cluster in the same way. A member then adds it by a topology change (<see cref="JoinResponder"/>).</para>
/// <para>With cluster.members, a <see cref="StaticBootstrap"/> does all this without a command. A `join` takes precedence over it.</para>
/// </remarks>
internal sealed class BootstrapAndJoin(NodeLifecycle lifecycle, IPlatform platform, KvdConfig config, ILogger log) : IDisposable
{
    private CancellationTokenSource _stop = new();
    private Task _waiting = Task.CompletedTask;
    private volatile JoinClient? _client;
    private volatile StaticBootstrap? _static;

    /// <summary>The last attempt that was refused. The cluster may have made its incarnation a member before.</summary>
    private JoinClient? _refused;

    /// <summary>Null until an operator has told this node to get into a cluster.</summary>
    public JoinClient? JoinClient => _client;

    /// <summary>Null unless this node started empty with cluster.members, and follows no invitation.</summary>
    public StaticBootstrap? Static => _client is null ? _static : null;

    /// <summary>Continues to wait for the cluster that the last process waited for.</summary>
    /// <exception cref="CorruptionException">The file of the pending cluster is corrupt.</exception>
    /// <exception cref="ConfigException">The node is empty, and cannot read the secret of its configuration.</exception>
    public void Start()
    {
        if (lifecycle.Cluster is { } cluster)
        {
            PendingCluster.Remove(platform.Files, config.DataDirectory);
            foreach (var difference in Ignored(config.NodeName, config.Zone, cluster.Topology.Find(lifecycle.Self)!))
                log.LogWarning("{Difference}. The setting counts only when a node joins", difference);
            return;
        }

        var pending = PendingCluster.Read(platform.Files, config.DataDirectory);
        if (config.Cluster is not null) _static = new StaticBootstrap(lifecycle, platform, config, pending, log);
        Wait(pending is { Invitation.IsEmpty: false } ? ClientFor(pending) : null);
    }

    /// <summary>The data port is open, so a <see cref="StaticBootstrap"/> can begin.</summary>
    public void OnListening() => _static?.OnListening();

    /// <summary>Makes this node the seed of a new cluster. A repeated call with the same plan keeps the invitation valid.</summary>
    /// <exception cref="KvException">Nothing has changed.</exception>
    public async Task InitAsync(InitRequest request)
    {
        if (lifecycle.Cluster is { } cluster) throw AlreadyMember(cluster, "for an invitation, type 'sudo kvctl cluster invite'");
        if (_static is { Reason: var reason })
            throw Invalid($"this node has cluster.members, so it bootstraps the cluster without a command. It still waits: {reason}");
        var size = request.Size == 0 ? Topology.MinMembers : request.Size;
        if (size is < Topology.MinMembers or > Topology.MaxMembers)
            throw Invalid($"a cluster begins with {Topology.MinMembers} to {Topology.MaxMembers} nodes, not with {size}: every partition has three replicas");
        var partitions = request.Partitions == 0 ? (uint)Topology.PartitionsFor(size) : request.Partitions;
        if (partitions is < Topology.MinPartitions or > Topology.MaxPartitions || !BitOperations.IsPow2(partitions))
            throw Invalid($"{partitions} partitions: must be a power of two from {Topology.MinPartitions} to {Topology.MaxPartitions}");

        var address = AddressOf(request.Address, config, towards: null);
        var earlier = _client?.Pending;
        var isSecured = request.IsSecured || !config.MayBeOpen;
        var plan = earlier?.Plan is { } same && same.Size == size && same.Partitions == partitions && same.IsSecured == isSecured
            ? same
            : new BootstrapPlan(platform.NewClusterId(), (int)partitions, size, isSecured, platform.NewClusterSecret());
        var now = platform.WallTime();
        if (earlier?.Plan == plan && earlier.Address == $"{address}" && Invitation.EndOf(earlier.Invitation.Span) > now) return;
        var proof = Invitation.ProofOf(plan.Secret.Span, now);
        await WaitForAsync(address, new PendingCluster { Address = $"{address}", Hosts = [$"{address}"], Invitation = proof, Plan = plan });
    }

    /// <summary>Begins to apply with an invitation. A repeated call reports a final refusal.</summary>
    /// <exception cref="KvException">Nothing has changed.</exception>
    public async Task JoinAsync(JoinRequest request)
    {
        if (!Invitation.TryParse(request.Invitation, out var invitation))
        {
            throw Invalid("that is not a whole invitation: 'kvctl cluster init' and 'kvctl cluster invite' print one, "
                + $"a line that begins with {JoinRequest.InvitationScheme}");
        }

        var proof = invitation.Proof;
        if (lifecycle.Cluster is { } cluster)
        {
            RequireJoinedBy(proof, cluster);
            return;
        }

        var earlier = _client?.Pending;
        if (earlier?.Plan is { } plan && Invitation.IsGenuine(proof.Span, plan.Secret.Span))
            throw Invalid("this node bootstraps the cluster itself: type the command on the other hosts");
        var address = AddressOf(request.Address, config, invitation.Host.Host);
        if (address.IsLoopback != invitation.Host.IsLoopback)
        {
            throw Invalid($"this node is known as {address} and the one that invites as {invitation.Host}: from another host, "
                + "a loopback address leads nowhere. Change network.listen where it is loopback, and restart that node");
        }

        if (invitation.Key is null && !config.MayBeOpen)
        {
            throw Invalid("that cluster is open: any client that reaches a node may read and write. "
                + "If you want that, set network.insecure = true here, too, and restart kvd");
        }

        var pending = new PendingCluster { Address = $"{address}", Hosts = [$"{invitation.Host}"], Invitation = proof, Key = invitation.Key };
        if (earlier?.Hosts[0] != $"{invitation.Host}" || earlier.Address != $"{address}" || !earlier.Invitation.Span.SequenceEqual(proof.Span))
            await WaitForAsync(address, pending);
        else if (_client!.Refusal is { } refusal)
        {
            _refused = _client;
            await GiveUpAsync();
            throw refusal;
        }
    }

    /// <summary>Stops waiting for a cluster, also after a restart.</summary>
    /// <exception cref="KvException">This node has become a member meanwhile.</exception>
    public async Task GiveUpAsync()
    {
        await StopWaitingAsync();
        PendingCluster.Remove(platform.Files, config.DataDirectory);
        Wait(client: null);
    }

    /// <summary>Describes the settings of a member that have no effect, because the cluster keeps the values from the time of the join.</summary>
    public static IEnumerable<string> Ignored(string name, string zone, ClusterMember member)
    {
        // The cluster appends the id if the name is taken.
        if (member.Name != name && member.Name != $"{name}-{member.Id.Value}")
            yield return $"node.name is '{name}', but the cluster calls this node '{member.Name}'";
        if (zone.Length > 0 && member.Zone != zone)
            yield return $"node.zone is '{zone}', but for the cluster this node is in the zone '{member.Zone}'. "
                + $"To change that: 'sudo kvctl cluster rebalance --zone {member.Name}={zone}'";
    }

    /// <summary>Returns the address by which the other nodes will know this one.</summary>
    /// <exception cref="KvException">There is none, or network.advertise differs: the node would announce that address as soon as it is a member.</exception>
    public static HostPort AddressOf(string named, KvdConfig config, string? towards)
    {
        var address = OwnAddress.Of(named, config, towards) ?? throw Invalid(named.Length > 0
            ? $"'{named}' is not HOST or HOST:PORT. An IPv6 address with a port needs brackets, as in [fd00::1]:7400"
            : NoRoute(config));
        if (config.IsAdvertiseGiven && config.Advertise != address)
            throw Invalid($"--address says {address}, but network.advertise is {config.Advertise}: leave out --address, or change the setting and restart kvd");
        return address;
    }

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
    }

    /// <summary>
    /// Returns the command line that empties a data directory. It stops before it deletes anything that the other members need, and it drains the node, which
    /// replicates the last fast writes. The how-to for replacing a node has the same line.
    /// </summary>
    internal static string WipingOf(string name, string directory) =>
        $"sudo kvctl node safe-to-wipe {name} && sudo kvctl node drain {name} && sudo systemctl stop kvd && "
        + $"sudo find '{directory}' -mindepth 1 -delete && sudo systemctl start kvd";

    private static string NoRoute(KvdConfig config) =>
        "kvd cannot tell at which address the others reach this host, because it has no default route: name the address with --address"
        + (config.ListenOn.AddressFamily != AddressFamily.InterNetwork ? ""
            : $". {config.Listen} is open for IPv4 alone; for IPv6, too, set network.listen = [::]:{config.Listen.Port}");

    private static KvException AlreadyMember(ClusterFile cluster, string advice = "") =>
        new(KvError.AlreadyInitialized, $"this node is a member of cluster {cluster.Topology.ClusterId:x32} already") { Advice = advice };

    private static KvException Invalid(string message) => new(KvError.InvalidRequest, message);

    /// <summary>A `join` on a member succeeds if the member is already what the invitation asks for.</summary>
    private void RequireJoinedBy(ReadOnlyMemory<byte> proof, ClusterFile cluster)
    {
        if (!Invitation.IsGenuine(proof, cluster.MemberSecrets)) throw AlreadyMember(cluster);
        if (lifecycle is { State: LifecycleState.Superseded or LifecycleState.Diverged, OwnQuarantineReason: var reason })
            throw new KvException(KvError.AlreadyInitialized, $"this node still has its data, and is quarantined: {reason}");
        if (cluster.Topology.Find(Invitation.ReplacedIn(proof.Span)) is not { IsLeaving: false } replaced) return;
        if (replaced.Id != lifecycle.Self)
            throw new KvException(KvError.AlreadyInitialized, $"this node is a member already, so it cannot take the place of {replaced.Name}");
        throw new KvException(KvError.AlreadyInitialized, "this node still has its data")
        {
            Advice = $"to take its own place, it must be empty. Type this, and then repeat the command: {WipingOf(replaced.Name, config.DataDirectory)}",
        };
    }

    /// <summary>
    /// Waits for another cluster than before. The first application binds no node, because a node must reach the others before it can be a member. So
    /// nothing has changed if that application is refused.
    /// </summary>
    private async Task WaitForAsync(HostPort address, PendingCluster pending)
    {
        if (await platform.FaultOfAsync(address) is { Length: > 0 } fault) throw Invalid(fault);
        await StopWaitingAsync();
        var client = _client;
        try
        {
            if ((_client ?? _refused)?.IsCancelled ?? _static is not { HasIncarnation: true })
                lifecycle.DrawIncarnation();
            var next = ClientFor(pending);
            await next.AskAsync(CancellationToken.None);
            pending.Write(platform.Files, config.DataDirectory);
            if (_client is { } earlier)
                log.LogInformation("this node gives up its earlier attempt to get into a cluster, which was with {Host}", earlier.Pending.Hosts[0]);
            client = next;
        }
        finally
        {
            Wait(client);
        }
    }

    /// <exception cref="KvException">This node has become a member meanwhile.</exception>
    private async Task StopWaitingAsync()
    {
        await platform.RunAsync(() => _stop.Cancel());
        await _waiting;
        _stop = new CancellationTokenSource();
        if (lifecycle.Cluster is { } cluster) throw AlreadyMember(cluster);
    }

    /// <param name="client">Null to follow the configuration, if it names a cluster.</param>
    private void Wait(JoinClient? client)
    {
        _client = client;
        if ((client?.WaitAsync(_stop.Token) ?? _static?.WaitAsync(_stop.Token)) is { } waiting) _waiting = lifecycle.EnterAsync(waiting);
    }

    private JoinClient ClientFor(PendingCluster pending)
    {
        var self = new JoinApplication
        {
            Proof = pending.Invitation,
            Incarnation = lifecycle.Identity.Incarnation,
            Name = config.NodeName,
            Zone = config.Zone,
            Address = pending.Address,
        };
        return new JoinClient(pending, self, newer => newer.Write(platform.Files, config.DataDirectory), platform, log);
    }
}
