using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Joining;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Legacy;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Legacy;

/// <summary>Does this node's part of a <see cref="LegacyBootstrap"/>: what `cluster init` and `cluster join` would do on its host.</summary>
/// <remarks>
/// The requests come over the network and prove nothing. So only a node that may be open takes them, and never while it waits for a secured cluster.
/// </remarks>
/// <param name="orders">Held while the node obeys any order to get into a cluster.</param>
internal sealed class LegacyBootstrapSteps(NodeLifecycle lifecycle, BootstrapAndJoin bootstrap, KvdConfig config, SemaphoreSlim orders)
{
    /// <exception cref="KvException">This node may not be part of an open cluster.</exception>
    public void RequireOpen()
    {
        if (lifecycle.Cluster is { Topology: var topology })
        {
            if (topology.IsSecured) throw AlreadyMember();
            return;
        }

        RequireMayBeOpen(config);
        if (config.Cluster is not null || bootstrap.JoinClient?.Pending is { Plan.IsSecured: true } or { Key: not null })
            throw new KvException(
                KvError.AlreadyInitialized, $"{config.NodeName} waits for a secured cluster")
            { Advice = "finish that with 'sudo kvctl cluster join'" };
    }

    /// <exception cref="KvException">The settings of this node forbid an open cluster.</exception>
    internal static void RequireMayBeOpen(KvdConfig config)
    {
        if (config.MayBeOpen) return;
        throw new KvException(
            KvError.Unauthorized, $"'cluster init --nodes' forms an open cluster, and other hosts can reach {config.NodeName} at {config.Listen}")
        {
            Advice = "for an open cluster, set network.listen to a loopback address or network.insecure = true, and restart kvd. "
                + "For a secured one, run 'sudo kvctl cluster init'",
        };
    }

    /// <exception cref="KvException">The node refuses, and nothing has changed.</exception>
    public async Task<BootstrapReply> TakeAsync(BootstrapRequest request)
    {
        await orders.WaitAsync();
        try
        {
            RequireOpen();
            if (lifecycle.Cluster is null) await ObeyAsync(request);
        }
        catch (KvException refusal) when (refusal.Code == KvError.AlreadyInitialized && lifecycle.Cluster is { Topology.IsSecured: false })
        {
            // The node has become a member meanwhile. The lines below judge that.
        }
        finally
        {
            orders.Release();
        }

        if (lifecycle.Cluster is not { Topology: var topology }) return Waiting(request.Step);
        if (topology.ClusterId != request.ClusterId || request.Step == BootstrapStep.Release) throw AlreadyMember();
        return new BootstrapReply
        {
            IsFormed = lifecycle.Node is not null,
            ClusterId = topology.ClusterId,
            Partitions = (uint)topology.PartitionCount,
            Members = [.. topology.Members.Select(member => new InitMember(member.Id.Value, member.Name, member.Address))],
            Boot = lifecycle.Identity.Boot,
        };
    }

    private Task ObeyAsync(BootstrapRequest request)
    {
        // A node that has network.advertise tells the others that address in any case.
        var address = config.IsAdvertiseGiven ? "" : request.Members[0];
        return request.Step switch
        {
            BootstrapStep.Found when request.ClusterId == 0 => throw new KvException(KvError.InvalidRequest, "the cluster id is 0"),
            BootstrapStep.Found => bootstrap.InitAsync(
                new InitRequest { Size = (ushort)request.Members.Count, Partitions = request.Partitions, Address = address }, request.ClusterId),
            BootstrapStep.Join => bootstrap.JoinAsync(new JoinRequest { Invitation = request.Invitation, Address = address }),
            BootstrapStep.Release => bootstrap.GiveUpAsync(),
            _ => Task.CompletedTask,
        };
    }

    private BootstrapReply Waiting(BootstrapStep step)
    {
        var client = bootstrap.JoinClient;
        var reply = new BootstrapReply { Boot = lifecycle.Identity.Boot, Obstacle = client?.Last.BlockedReason ?? "" };
        return step == BootstrapStep.Found && client is { Pending: { Plan.IsSecured: false } pending } && HostPort.TryParse(pending.Address, out var address)
            ? reply with { Invitation = $"{new Invitation(address, null, pending.Invitation)}" }
            : reply;
    }

    private KvException AlreadyMember() => new(KvError.AlreadyInitialized, $"{config.NodeName} is a member of cluster {lifecycle.ClusterId:x32} already");
}
