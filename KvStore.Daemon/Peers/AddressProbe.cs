using System.Buffers;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>The process that answers at this node's address. A host behind NAT may not reach its own outer address, so other members try, too.</summary>
/// <param name="Boot">The boot number of the process that answers there as this member. Null if none was found.</param>
/// <param name="IsIndirect">Only another member has reached that process.</param>
/// <param name="Unreaching">If none was found: the members that run, and do not reach the address, or have a release that cannot probe.</param>
internal sealed record AddressProbe(ulong? Boot, bool IsIndirect, IReadOnlyList<ClusterMember> Unreaching)
{
    /// <summary>Behind NAT, the first member that is asked normally reaches the address. A large cluster need not be asked as a whole.</summary>
    private const int MaxUnreaching = 3;

    /// <exception cref="KvException">This process cannot ask now.</exception>
    public static async Task<AddressProbe> RunAsync(
        ClusterMember self, ClusterFile cluster, NodeIdentity identity, MemberClient members, CancellationToken stop)
    {
        if (await members.BootAtAsync(self.Address, self.Incarnation, cluster, identity, stop) is { } direct)
            return new AddressProbe(direct, IsIndirect: false, []);
        List<ClusterMember> unreaching = [];
        foreach (var other in cluster.Topology.Members.Where(member => member.Id != self.Id).TakeWhile(_ => unreaching.Count < MaxUnreaching))
        {
            try
            {
                var found = await AskAsync(other, self, cluster, members, stop);
                if (found.Boot is not null) return found;
                unreaching.Add(other);
            }
            catch (KvException failure) when (!stop.IsCancellationRequested)
            {
                if (failure.Code is not (KvError.Unreachable or KvError.ConnectionLost or KvError.Overloaded)) unreaching.Add(other);
            }
        }

        return new AddressProbe(Boot: null, IsIndirect: false, unreaching);
    }

    /// <summary>Lets another member probe the address of <paramref name="self"/>.</summary>
    /// <exception cref="KvException">That member does not answer, or cannot probe.</exception>
    public static Task<AddressProbe> AskAsync(
        ClusterMember other, ClusterMember self, ClusterFile cluster, MemberClient members, CancellationToken stop) =>
        members.AskSignedAsync(
            other.Address, PeerFrame.Probe, Encode(self), ReadAnswer, members.Timeouts.RequestWithProbe, cluster, stop);

    /// <summary>The part of the member that is asked.</summary>
    /// <exception cref="KvException">No member has signed the request, or this process cannot ask now.</exception>
    /// <exception cref="WireException">The request is malformed.</exception>
    public static async Task<Action<IBufferWriter<byte>>> AnswerAsync(
        ReadOnlyMemory<byte> body, ClusterFile? cluster, NodeIdentity identity, MemberClient members)
    {
        var (incarnation, address) = ReadRequest(MemberSignature.PayloadOf(cluster, PeerFrame.Probe, body.Span));

        // An address with a slash would be taken for the path of a socket on this host.
        var boot = HostPort.TryParse(address, out _) ? await members.BootAtAsync(address, incarnation, cluster!, identity, CancellationToken.None) : null;
        return output =>
        {
            var writer = new WireWriter(output);
            writer.Bool(boot is not null);
            writer.UInt64(boot ?? 0);
            writer.Complete();
        };
    }

    private static byte[] Encode(ClusterMember self)
    {
        using var body = new FrameBuffer();
        var writer = new WireWriter(body);
        writer.UInt64(self.Incarnation);
        writer.String(self.Address);
        writer.Complete();
        return body.Written.ToArray();
    }

    private static (ulong Incarnation, string Address) ReadRequest(ReadOnlySpan<byte> payload)
    {
        var reader = new WireReader(payload);
        return (reader.ReadUInt64(), reader.ReadString());
    }

    private static AddressProbe ReadAnswer(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        return new AddressProbe(reader.ReadBool() ? reader.ReadUInt64() : null, IsIndirect: true, []);
    }
}
