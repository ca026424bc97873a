using System.Buffers;
using KvStore.Core.Node.Requests;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Hosts;
using Shouldly;

namespace KvStore.Tests.Simulation;

/// <summary>The requests that `sudo kvctl cluster ...` sends to the local socket of a host.</summary>
internal static class SimKvctl
{
    private const long WithinMs = 60_000;

    public static SimReply Init(this SimHost host, int nodes, int partitions) =>
        Send(host, FrameType.Init, new InitRequest { Size = (ushort)nodes, Partitions = (uint)partitions }.Encode);

    /// <param name="replaced">The name of the member to replace, or empty.</param>
    public static SimReply Invite(this SimHost host, string replaced) => Send(host, FrameType.Invite, new InviteRequest { Replaced = replaced }.Encode);

    public static SimReply Join(this SimHost host, string invitation) => Send(host, FrameType.Join, new JoinRequest { Invitation = invitation }.Encode);

    /// <summary>Adds hosts, types `cluster init` on the first and `cluster join` on the others, and runs the world until all of them are members.</summary>
    public static void Bootstrap(this SimCluster cluster, int nodes, int partitions)
    {
        var hosts = Enumerable.Range(1, nodes).Select(number => cluster.AddHost($"sim{number}")).ToList();
        var invitation = InitReply.Decode(cluster.BodyOf(hosts[0].Init(nodes, partitions))).Invitation;
        foreach (var host in hosts.Skip(1)) cluster.BodyOf(host.Join(invitation));
        cluster.World.RunUntil(() => hosts.TrueForAll(host => host.Node is not null), WithinMs * 1_000_000).ShouldBeTrue(cluster.Told);
    }

    /// <summary>
    /// Types `cluster recover` on a surviving member, and runs the world until it returns. Members that are down, but not lost, first start in quarantine.
    /// </summary>
    /// <param name="lost">The members whose disks are gone.</param>
    /// <exception cref="KvException">The command failed.</exception>
    public static RecoverReply ForceRecovery(this SimCluster cluster, params int[] lost)
    {
        var survivors = cluster.Topology.Members.Where(member => !member.IsVacant).Select(member => (int)member.Id.Value).Except(lost).ToList();
        foreach (var node in survivors.Where(node => cluster.HostOf(node).Process is null))
        {
            cluster.MarkStateLost(node);
            cluster.Restart(node);
        }

        var request = new RecoverRequest { Lost = [.. lost.Select(node => cluster.HostOf(node).Name)] };
        return RecoverReply.Decode(cluster.BodyOf(Send(cluster.HostOf(survivors[0]), FrameType.Recover, request.Encode)));
    }

    /// <summary>Runs the world until the reply is there.</summary>
    /// <exception cref="KvException">The reply is an error.</exception>
    public static byte[] BodyOf(this SimCluster cluster, SimReply reply)
    {
        cluster.Await(reply, WithinMs).IsDone.ShouldBeTrue(cluster.Told);
        return reply.Error is { } error ? throw new KvException(error, error.Outcome) : reply.Body;
    }

    /// <summary>A host that is down never replies.</summary>
    private static SimReply Send(SimHost host, FrameType type, Action<IBufferWriter<byte>> encode)
    {
        var (reply, body, process) = (new SimReply(), new ArrayBufferWriter<byte>(), host.Process);
        encode(body);
        var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = long.MaxValue, Principal = new Principal(Identity.Operator, "kvctl") };
        process?.After(0, () => process.Handle(type, body.WrittenSpan.ToArray(), context));
        return reply;
    }
}
