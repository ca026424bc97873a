using System.Net.Sockets;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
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

namespace KvStore.Daemon.Membership.Bootstrap;

/// <summary>
/// How this node itself gets into a cluster: as its founder (`init`) or with an invitation (`join`). Both wait until they have the cluster file. The
/// cluster exists as soon as the founder has written that file. Called for one order after the other.
/// </summary>
internal sealed class ClusterBootstrap(NodeLifecycle lifecycle, IFileSystem files, KvdConfig config, IClock clock, ILogger log) : IDisposable
{
    private CancellationTokenSource _stop = new();
    private Task _waiting = Task.CompletedTask;
    private volatile JoinClient? _newcomer;

    /// <summary>Null as long as nobody has told this node to get into a cluster.</summary>
    public JoinClient? Newcomer => _newcomer;

    private DateTimeOffset WallTime => DateTimeOffset.FromUnixTimeMilliseconds(clock.WallMs);

    /// <summary>Continues to wait for the cluster that the last process waited for.</summary>
    /// <exception cref="CorruptionException">The file of the pending cluster is damaged.</exception>
    public void Start()
    {
        if (lifecycle.Cluster is { } cluster)
        {
            PendingCluster.Remove(files, config.DataDirectory);
            foreach (var difference in Ignored(config.NodeName, config.Zone, cluster.Topology.Find(lifecycle.Self)!)) log.LogWarning("{Difference}. The setting counts only when a node joins", difference);
        }
        else if (PendingCluster.Read(files, config.DataDirectory) is { } pending) Wait(NewcomerFor(pending));
    }

    /// <param name="clusterId">Null: this node draws one.</param>
    /// <exception cref="KvException">Nothing has changed.</exception>
    public async Task FoundAsync(InitRequest request, UInt128? clusterId = null)
    {
        if (lifecycle.Cluster is { } cluster) throw AlreadyMember(cluster, "for an invitation, type 'sudo kvctl cluster invite'");
        var size = request.Size == 0 ? Topology.MinMembers : request.Size;
        if (size is < Topology.MinMembers or > Topology.MaxMembers) throw Invalid($"a cluster begins with {Topology.MinMembers} to {Topology.MaxMembers} nodes, not with {size}: every partition has three replicas");
        var partitions = request.Partitions == 0 ? (uint)Topology.PartitionsFor(size) : request.Partitions;
        if (partitions is < Topology.MinPartitions or > Topology.MaxPartitions || !BitOperations.IsPow2(partitions))
            throw Invalid($"{partitions} partitions: must be a power of two from {Topology.MinPartitions} to {Topology.MaxPartitions}");

        var address = AddressOf(request.Address, config, towards: null);
        var earlier = _newcomer?.Pending;
        var isSecured = request.IsSecured || !config.MayBeOpen;
        using var key = TlsKey.Draw();
        var plan = earlier?.Plan is { } same && same.Size == size && same.Partitions == partitions && same.IsSecured == isSecured
            && same.ClusterId == (clusterId ?? same.ClusterId) ? same
            : new BootstrapPlan(clusterId ?? MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16)), (int)partitions, size, isSecured, key.Secret());
        if (earlier?.Plan == plan && earlier.Address == $"{address}" && Invitation.EndOf(earlier.Invitation.Span) > WallTime) return;
        await WaitForAsync(address, new PendingCluster { Address = $"{address}", Hosts = [$"{address}"], Invitation = Invitation.ProofOf(plan.Secret.Span, WallTime), Plan = plan });
    }

    /// <exception cref="KvException">Nothing has changed.</exception>
    public async Task JoinAsync(JoinRequest request)
    {
        if (!Invitation.TryParse(request.Invitation, out var invitation)) throw Invalid($"that is not a whole invitation: 'kvctl cluster init' and 'kvctl cluster invite' print one, a line that begins with {JoinRequest.InvitationScheme}");
        var proof = invitation.Proof;
        if (lifecycle.Cluster is { } cluster)
        {
            if (!Invitation.IsGenuine(proof, cluster.MemberSecrets)) throw AlreadyMember(cluster);
            if (lifecycle is { OwnQuarantineReason: { Length: > 0 } reason, QuarantineState: NodeState.Superseded or NodeState.Forked }) throw new KvException(KvError.AlreadyInitialized, $"this node still has its data, and stands still: {reason}");
            if (cluster.Topology.Find(Invitation.ReplacedIn(proof.Span)) is { TakesReplicas: true } replaced) throw NotReplaced(replaced);
            return;
        }

        var earlier = _newcomer?.Pending;
        if (earlier?.Plan is { } plan && Invitation.IsGenuine(proof.Span, plan.Secret.Span)) throw Invalid("this node founds the cluster itself: type the command on the other hosts");
        var address = AddressOf(request.Address, config, invitation.Host.Host);
        if (address.IsLoopback != invitation.Host.IsLoopback)
            throw Invalid($"this node is known as {address} and the one that invites as {invitation.Host}: from another host, a loopback address leads nowhere. Change network.listen where it is loopback, and restart that node");
        if (invitation.Key is null && !config.MayBeOpen)
            throw Invalid("that cluster is open: everybody who reaches a node may read and write. If you want that, set network.insecure = true here, too, and restart kvd");
        if (earlier?.Hosts[0] != $"{invitation.Host}" || earlier.Address != $"{address}" || !earlier.Invitation.Span.SequenceEqual(proof.Span))
            await WaitForAsync(address, new PendingCluster { Address = $"{address}", Hosts = [$"{invitation.Host}"], Invitation = proof, Key = invitation.Key });
        else if (_newcomer!.Refusal is { } refusal)
        {
            await GiveUpAsync();
            throw refusal;
        }
    }

    /// <summary>Stops waiting for a cluster, also after a restart.</summary>
    /// <exception cref="KvException">It was too late: this node is a member.</exception>
    public async Task GiveUpAsync()
    {
        await StopWaitingAsync();
        PendingCluster.Remove(files, config.DataDirectory);
        _newcomer = null;
    }

    /// <summary>Settings of a member that have no effect, because the cluster has other values since the node joined.</summary>
    public static IEnumerable<string> Ignored(string name, string zone, ClusterMember member)
    {
        // The cluster adds the number if the name is taken.
        if (member.Name != name && member.Name != $"{name}-{member.Id.Value}") yield return $"node.name is '{name}', but the cluster calls this node '{member.Name}'";
        if (member.Zone != zone) yield return $"node.zone is '{zone}', but for the cluster this node is in the zone '{member.Zone}'";
    }

    /// <summary>The address by which the others will know this node.</summary>
    /// <exception cref="KvException">There is none, or the configuration has another one: the node would tell the others that one as soon as it is a member.</exception>
    public static HostPort AddressOf(string named, KvdConfig config, string? towards)
    {
        var address = OwnAddress.Of(named, config, towards)
            ?? throw Invalid(named.Length > 0 ? $"'{named}' is not HOST or HOST:PORT. An IPv6 address with a port needs brackets, as in [fd00::1]:7400" : NoRoute(config));
        if (config.IsAdvertiseGiven && config.Advertise != address)
            throw Invalid($"--address says {address}, but network.advertise is {config.Advertise}: leave out --address, or change the setting and restart kvd");
        return address;
    }

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
    }

    private static string NoRoute(KvdConfig config) =>
        $"nobody can tell at which address the others reach this host, because it has no default route: name the address with --address{(config.ListenOn.AddressFamily == AddressFamily.InterNetwork ? $". {config.Listen} is open for IPv4 alone; for IPv6, too, set network.listen = [::]:{config.Listen.Port}" : "")}";

    /// <summary>
    /// Another cluster takes the place of the one that this node waited for. The first question binds nobody, because a node must reach the others
    /// before it can be a member. So nothing has changed if it is refused.
    /// </summary>
    private async Task WaitForAsync(HostPort address, PendingCluster pending)
    {
        if (await OwnAddress.FaultOfAsync(address, config) is { Length: > 0 } fault) throw Invalid(fault);
        if (_newcomer is null) lifecycle.DrawIncarnation();
        var newcomer = NewcomerFor(pending);
        await newcomer.AskAsync(CancellationToken.None);
        await StopWaitingAsync();
        try
        {
            pending.Write(files, config.DataDirectory);
        }
        catch (DiskException) when (_newcomer is { } unchanged)
        {
            Wait(unchanged);
            throw;
        }

        if (_newcomer is { } earlier) log.LogInformation("this node gives up its earlier attempt to get into a cluster, which was with {Host}", earlier.Pending.Hosts[0]);
        Wait(newcomer);
    }

    /// <exception cref="KvException">It was too late: this node is a member.</exception>
    private async Task StopWaitingAsync()
    {
        await _stop.CancelAsync();
        await _waiting;
        _stop = new CancellationTokenSource();
        if (lifecycle.Cluster is { } cluster) throw AlreadyMember(cluster);
    }

    private void Wait(JoinClient newcomer)
    {
        _newcomer = newcomer;
        _waiting = lifecycle.EnterAsync(newcomer.WaitAsync(_stop.Token));
    }

    private JoinClient NewcomerFor(PendingCluster pending)
    {
        var self = new JoinApplication { Proof = pending.Invitation, Incarnation = lifecycle.Identity.Incarnation, Name = config.NodeName, Zone = config.Zone, Address = pending.Address };
        return new JoinClient(pending, self, newer => newer.Write(files, config.DataDirectory), log, new PeerTimeouts(config.TimeoutMs));
    }

    /// <summary>
    /// What an operator types to empty a data directory. It stops before anything is deleted that the other members need: the node has also handed over
    /// what it led, with the last fast writes. 'Replace a node' in docs/operations.md has the same line.
    /// </summary>
    internal static string WipingOf(string name, string directory) =>
        $"sudo kvctl node safe-to-wipe {name} && sudo kvctl node drain {name} && sudo systemctl stop kvd && sudo find '{directory}' -mindepth 1 -delete && sudo systemctl start kvd";

    private static KvException AlreadyMember(ClusterFile cluster, string advice = "") =>
        new(KvError.AlreadyInitialized, $"this node is a member of cluster {cluster.Topology.ClusterId:x32} already") { Advice = advice };

    /// <summary>The invitation has not been used yet, and this node cannot use it.</summary>
    private KvException NotReplaced(ClusterMember replaced) => replaced.Id == lifecycle.Self
        ? new KvException(KvError.AlreadyInitialized, "this node still has its data") { Advice = $"to take its own place, it must be empty. Type this, and then repeat the command: {WipingOf(replaced.Name, config.DataDirectory)}" }
        : new KvException(KvError.AlreadyInitialized, $"this node is a member already, so it cannot take the place of {replaced.Name}");

    private static KvException Invalid(string message) => new(KvError.InvalidRequest, message);
}
