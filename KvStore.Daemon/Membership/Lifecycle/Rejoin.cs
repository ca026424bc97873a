using System.Diagnostics;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Bootstrap;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// A member that does not know what it promised asks the others to take a new, empty member in its place. They refuse as long as they need its data:
/// then it waits, and its data stays where it is.
/// </summary>
/// <param name="self">The member that it was.</param>
/// <param name="identity">Of its data directory.</param>
/// <param name="cluster">As it knew the cluster last.</param>
/// <param name="log">For the operator.</param>
internal sealed class Rejoin(ClusterMember self, NodeIdentity identity, ClusterFile cluster, PeerTimeouts timeouts, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_askEvery = TimeSpan.FromSeconds(1);

    /// <summary>A change waits two seconds for members that do not know the last one yet.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    /// <summary>A rescue reaches one node after the other, and its order for this one may be on the way. Nobody else may take the place then.</summary>
    private static readonly TimeSpan s_forcedRecoveryTakes = TimeSpan.FromSeconds(10);

    /// <summary>The same after a restart, so that the node finds the member that it asked for.</summary>
    private readonly ulong _incarnation = StableHash.Of(BitConverter.GetBytes(identity.Incarnation)) | 1;
    private readonly CancellationTokenSource _stop = new();
    private string _blockedReason = "";
    private long _forcedRecoverySeen;

    /// <summary>Why the others do not agree yet. Empty: they have not answered.</summary>
    public string BlockedReason => Volatile.Read(ref _blockedReason);

    /// <summary>Asks until the topology has the new member, and returns it.</summary>
    /// <exception cref="OperationCanceledException">Disposed.</exception>
    public async Task<ClusterFile> WaitAsync()
    {
        var stop = _stop.Token;
        while (true)
        {
            try
            {
                if ((await AddressProbe.RunAsync(self, cluster, identity, timeouts, stop)).Boot == identity.Boot) return await AskAsync(stop);
                Volatile.Write(ref _blockedReason, $"the cluster knows it by the address {self.Address}, and this process does not answer there");
            }
            catch (KvException refusal)
            {
                // The question that was cut short has failed, too. For the caller, that would be a reason to end the process.
                stop.ThrowIfCancellationRequested();
                if (refusal.Message != _blockedReason) log.LogWarning("{Name} cannot begin anew yet: {Reason}", self.Name, refusal.Message);
                Volatile.Write(ref _blockedReason, refusal.Message);
            }

            await Task.Delay(s_askEvery, stop);
        }
    }

    public void Dispose() => _stop.Cancel();

    /// <exception cref="RemovedException">The cluster goes on without this node. A member with its name may be another host.</exception>
    /// <exception cref="KvException">What the first member that can be reached says, or why none can.</exception>
    private async Task<ClusterFile> AskAsync(CancellationToken stop)
    {
        var successor = new NewMember(self.Name, self.Address, _incarnation) { Zone = self.Zone, Weight = (uint)self.Weight };
        using var change = new FrameBuffer();
        new ChangeRequest.Replace(self.Name, successor).Encode(change);
        KvException? refusal = null;
        foreach (var other in cluster.Topology.Members.Where(member => member.Id != self.Id))
        {
            try
            {
                using var nothing = new FrameBuffer();
                var topology = await QuestionTo(other, cluster, FrameType.Topology, nothing, TopologyReply.Decode, timeouts, stop);
                if (topology.Version < cluster.Topology.Version) continue;
                if (IsInForcedRecovery(topology)) throw new KvException(KvError.Unavailable, "the cluster is being rescued, and this node waits for its part");
                var known = topology.Members.FirstOrDefault(member => member.Node == self.Id.Value);
                if (known?.State == MemberState.Leaving) throw new KvException(KvError.Unavailable, "it was told to leave the cluster, and is removed when the others have its data");
                var isMember = known is not null;
                if (isMember) await QuestionTo(other, cluster, FrameType.ChangeTopology, change, ChangeReply.Decode, timeouts, stop);
                return await AskForClusterAsync(other, cluster, self with { Incarnation = _incarnation }, timeouts, stop) ?? throw (isMember ? new KvException(KvError.Unavailable, $"{other.Name} has not heard of the change yet") : new RemovedException(self.Name));
            }
            catch (KvException e) when (!stop.IsCancellationRequested)
            {
                if (refusal is null || refusal.Code == KvError.Unreachable) refusal = e;
            }
        }

        throw refusal ?? new KvException(KvError.Unavailable, "the other nodes know an older topology than this one");
    }

    private bool IsInForcedRecovery(TopologyReply topology)
    {
        if (topology.Version < cluster.Topology.Version + TopologyReply.VersionsPerRescue) return false;
        if (_forcedRecoverySeen == 0) _forcedRecoverySeen = Stopwatch.GetTimestamp();
        return Stopwatch.GetElapsedTime(_forcedRecoverySeen) < s_forcedRecoveryTakes;
    }

    /// <summary>A member asks another one for the cluster file, and says by which address it is reached. Null if it is no member.</summary>
    internal static async Task<ClusterFile?> AskForClusterAsync(ClusterMember other, ClusterFile cluster, ClusterMember asks, PeerTimeouts timeouts, CancellationToken stop)
    {
        using var arrival = new FrameBuffer();
        new JoinApplication
        {
            Proof = Invitation.ProofOf(cluster.Secret.Span, DateTimeOffset.UtcNow),
            Incarnation = asks.Incarnation,
            Name = asks.Name,
            Zone = asks.Zone,
            Address = asks.Address,
        }.Encode(arrival);
        var welcome = await QuestionTo(other, cluster, (FrameType)PeerFrame.Arrival, arrival, JoinAnswer.Decode, timeouts, stop);
        if (welcome.ClusterFile.Length == 0) return null;
        return ClusterFile.TryDecode(welcome.ClusterFile.Span) ?? throw new KvException(KvError.UnsupportedVersion, $"{other.Name} has a newer release: install that one here, too");
    }

    private static Task<T> QuestionTo<T>(
        ClusterMember other, ClusterFile cluster, FrameType type, FrameBuffer body, Func<ReadOnlySpan<byte>, T> decode, PeerTimeouts timeouts, CancellationToken stop)
        where T : class =>
        MemberClient.AskMemberAsync(other.Address, type, body.Written.ToArray(), decode, timeouts.Scale(s_timeout), cluster, stop);
}
