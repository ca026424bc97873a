using System.Buffers;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The requests that a process sends to other nodes outside the peer links, which it lacks while it joins, is quarantined or was removed. A request throws
/// <see cref="KvException"/> if the other node refuses it or does not answer.
/// </summary>
internal sealed class MemberClient(IMemberTransport transport, PeerTimeouts timeouts)
{
    public PeerTimeouts Timeouts => timeouts;

    /// <summary>A topology change waits two seconds for members that do not know the previous one yet.</summary>
    public TimeSpan ChangeTimeout => timeouts.Scale(TimeSpan.FromSeconds(5));

    public static MemberClient OverSockets(PeerTimeouts timeouts) => new(new SocketMemberTransport(), timeouts);

    /// <summary>The handshake of a process that says which data directory and which start it is.</summary>
    public static Hello HelloOf(NodeIdentity identity) => new() { Name = BuildInfo.Version, Incarnation = identity.Incarnation, BootId = identity.Boot };

    /// <summary>Returns the identity of the process at an address.</summary>
    public Task<HelloAck> ProbeAsync(string address, Hello hello, Credentials? credentials, CancellationToken stop) =>
        transport.ProbeAsync(address, hello, timeouts.Probe, credentials, stop);

    /// <summary>As <see cref="ProbeAsync"/>, but it waits for a busy node as long as a peer link does.</summary>
    public Task<HelloAck> HandshakeAsync(
        string address, Hello hello, Credentials? credentials, CancellationToken stop) =>
        transport.ProbeAsync(address, hello, timeouts.Handshake, credentials, stop);

    /// <summary>Returns the boot number of the process at an address, or null if none answers there with this incarnation.</summary>
    /// <exception cref="KvException">One of the two processes is overloaded, so the result is unknown.</exception>
    public async Task<ulong?> BootAtAsync(string address, ulong incarnation, ClusterFile cluster, NodeIdentity asker, CancellationToken stop)
    {
        try
        {
            var ack = await ProbeAsync(address, HelloOf(asker), cluster.Handshake, stop);
            return ack.Incarnation == incarnation ? ack.BootId : null;
        }
        catch (Exception e) when (e is KvException { Code: not KvError.Overloaded } or FormatException)
        {
            return null;
        }
    }

    /// <summary>Returns why this node cannot be in one cluster with a waiting node, for the operator. Returns an empty string if it can.</summary>
    /// <param name="self">The name of this node.</param>
    /// <param name="needed">The feature level that the other node must support, or null for any.</param>
    public async Task<string> BlockedReasonAsync(string self, Hello hello, BootstrapCandidate other, FeatureLevel? needed, CancellationToken stop)
    {
        try
        {
            var ack = await ProbeAsync(other.Address, hello, credentials: null, stop);
            if (needed is not null && ack.FeatureLevel < needed.Number) return StartCheck.TooOld(other.Name, needed);
            return ack.Incarnation == other.Incarnation ? "" : $"{self} finds another node than {other.Name} at {other.Address}";
        }
        catch (KvException e)
        {
            return $"{self} cannot reach {other.Name} at {e.Message}";
        }
    }

    public Task<TopologyReply> TopologyAsync(string address, TimeSpan timeout, ClusterFile cluster, CancellationToken stop) =>
        AskMemberAsync(address, FrameType.Topology, default, TopologyReply.Decode, timeout, cluster, stop);

    public Task<StatusReply> StatusAsync(string address, TimeSpan timeout, ClusterFile cluster, CancellationToken stop) =>
        AskMemberAsync(address, FrameType.Status, default, StatusReply.Decode, timeout, cluster, stop);

    public Task ChangeAsync(string address, ChangeRequest change, TimeSpan timeout, ClusterFile cluster, CancellationToken stop) =>
        AskMemberAsync(address, FrameType.ChangeTopology, Encoded(change.Encode), ChangeReply.Decode, timeout, cluster, stop);

    /// <summary>Tells another member the address of a member, and returns the cluster file. Returns null if the topology there does not name it.</summary>
    public async Task<ClusterFile?> ClusterFileAsync(ClusterMember other, ClusterMember asker, ClusterFile cluster, DateTimeOffset now, CancellationToken stop)
    {
        var application = new JoinApplication
        {
            Proof = Invitation.ProofOf(cluster.Secret.Span, now),
            Incarnation = asker.Incarnation,
            Name = asker.Name,
            Zone = asker.Zone,
            Address = asker.Address,
        };
        var body = Encoded(application.Encode);
        var answer = await AskMemberAsync(other.Address, (FrameType)PeerFrame.JoinApplication, body, JoinAnswer.Decode, ChangeTimeout, cluster, stop);
        if (answer.ClusterFile.Length == 0) return null;
        return ClusterFile.TryDecode(answer.ClusterFile.Span)
            ?? throw new KvException(KvError.UnsupportedVersion, $"{other.Name} has a newer release: install that one here, too");
    }

    /// <summary>Sends the application of a node that is not a member yet.</summary>
    public Task<JoinAnswer> ApplyAsync(
        string address, Hello hello, JoinApplication application, TimeSpan timeout, Credentials? credentials, CancellationToken stop) =>
        AskAsync(address, hello, (FrameType)PeerFrame.JoinApplication, Encoded(application.Encode), JoinAnswer.Decode, timeout, credentials, stop);

    /// <summary>Sends a request that only members may send, with a <see cref="MemberSignature"/>.</summary>
    public Task<T> AskSignedAsync<T>(
        string address, PeerFrame type, byte[] payload, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, ClusterFile cluster, CancellationToken stop) =>
        AskMemberAsync(address, (FrameType)type, MemberSignature.Put(cluster, type, payload), decode, timeout, cluster, stop);

    /// <summary>Sends any request.</summary>
    /// <param name="decode">Reads the reply. It may throw only <see cref="WireException"/>.</param>
    /// <param name="timeout">Applies to the connection, and then again to the reply.</param>
    /// <param name="credentials">Null for the nodes of an open cluster.</param>
    public async Task<T> AskAsync<T>(
        string address, Hello hello, FrameType type, ReadOnlyMemory<byte> body, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout,
        Credentials? credentials, CancellationToken stop)
    {
        var reply = await transport.RequestAsync(address, hello, type, body, timeout, credentials, stop);
        try
        {
            return decode(reply);
        }
        catch (WireException e)
        {
            throw new KvException(KvError.ConnectionLost, $"{address}: {e.Message}");
        }
    }

    private static byte[] Encoded(Action<IBufferWriter<byte>> encode)
    {
        using var body = new FrameBuffer();
        encode(body);
        return body.Written.ToArray();
    }

    /// <summary>A cluster that this node knows as open may have been secured since, so a refused request is repeated with credentials.</summary>
    private async Task<T> AskMemberAsync<T>(
        string address, FrameType type, ReadOnlyMemory<byte> body, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, ClusterFile cluster,
        CancellationToken stop)
    {
        var hello = new Hello { Name = BuildInfo.Version };
        try
        {
            return await AskAsync(address, hello, type, body, decode, timeout, cluster.Credentials, stop);
        }
        catch (KvException refusal) when (refusal.Code == KvError.Unauthorized && !cluster.Topology.IsSecured)
        {
            return await AskAsync(address, hello, type, body, decode, timeout, cluster.Pass, stop);
        }
    }
}
