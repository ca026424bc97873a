using System.Runtime.CompilerServices;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>What answers at the address of a silent member.</summary>
internal enum ProbeFinding
{
    /// <summary>No answer, or one that shows no fault.</summary>
    None,

    /// <summary>The member, with a key that this node does not have. This finding is not authenticated.</summary>
    OtherKey,

    /// <summary>A node of another cluster. If this cluster is secured, that node has the same key.</summary>
    OtherCluster,
}

/// <summary>Finds out what answers at the addresses of the members that send no heartbeats.</summary>
/// <remarks>
/// When many nodes start at once, all members are silent, and their peer links need the processors for TLS handshakes.
/// So a probe begins without TLS, which shows whether a handshake can find anything. Handshakes run one at a time, and
/// a pause follows each that finds nothing. A member whose link has come up meanwhile is left out.
/// </remarks>
/// <param name="delay">Stands for <see cref="IPlatform.DelayAsync"/>.</param>
internal sealed class SilentMemberProbes(MemberClient members, Func<TimeSpan, CancellationToken, Task> delay)
{
    /// <summary>A majority of 63 members, so that one round can find out that the majority has another key.</summary>
    private const int ProbesPerRound = 32;

    private static readonly TimeSpan s_handshakePause = TimeSpan.FromSeconds(1);

    private readonly ProbeSchedule _schedule = new(ProbesPerRound);

    /// <summary>Probes the members that are due. A slow address does not delay the findings at the others.</summary>
    /// <param name="hello">The handshake of this process.</param>
    /// <param name="checksKeys">False while this node reaches a majority, which then has its key.</param>
    public async IAsyncEnumerable<(ClusterMember Member, ProbeFinding Finding)> RunRoundAsync(
        ClusterFile cluster, Hello hello, Func<ClusterMember, bool> isSilent, Func<bool> checksKeys,
        [EnumeratorCancellation] CancellationToken stop)
    {
        var due = _schedule.NextRound(cluster.Topology.Members.Where(isSilent));
        await foreach (var probe in Task.WhenEach(due.Select(IdentifyAsync)))
        {
            var (member, ack) = await probe;
            if (!isSilent(member)) continue;
            var suspicion = SuspicionOf(ack, member, cluster.Topology);
            if (suspicion == ProbeFinding.OtherKey && !checksKeys()) suspicion = ProbeFinding.None;
            if (suspicion == ProbeFinding.None || cluster.Handshake is not { } credentials)
            {
                yield return (member, suspicion);
                continue;
            }

            var finding = await ConfirmAsync(member, credentials);
            yield return (member, finding);
            if (finding == ProbeFinding.None) await delay(s_handshakePause, stop);
        }

        async Task<(ClusterMember Member, HelloAck? Ack)> IdentifyAsync(ClusterMember member)
        {
            try
            {
                return (member, await members.ProbeAsync(member.Address, hello, credentials: null, stop));
            }
            catch (Exception failure) when (failure is KvException or FormatException)
            {
                return (member, null);
            }
        }

        async Task<ProbeFinding> ConfirmAsync(ClusterMember member, Credentials credentials)
        {
            try
            {
                var ack = await members.HandshakeAsync(member.Address, hello, credentials, stop);
                return IsOfOtherCluster(ack, cluster.Topology) ? ProbeFinding.OtherCluster : ProbeFinding.None;
            }
            catch (KvException failure) when (failure.HasOtherKey)
            {
                // A node that has lost its data directory has another key, too. It may have lost it during the round.
                var (_, ack) = await IdentifyAsync(member);
                return ack?.Incarnation == member.Incarnation ? ProbeFinding.OtherKey : ProbeFinding.None;
            }
            catch (KvException)
            {
                return ProbeFinding.None;
            }
        }
    }

    /// <summary>Returns the finding that an answer without TLS leaves possible.</summary>
    private static ProbeFinding SuspicionOf(HelloAck? ack, ClusterMember member, Topology topology)
    {
        if (ack is null) return ProbeFinding.None;
        if (IsOfOtherCluster(ack, topology)) return ProbeFinding.OtherCluster;
        return topology.IsSecured && ack.Incarnation == member.Incarnation ? ProbeFinding.OtherKey : ProbeFinding.None;
    }

    private static bool IsOfOtherCluster(HelloAck ack, Topology topology) =>
        ack.ClusterId != 0 && ack.ClusterId != topology.ClusterId;
}
