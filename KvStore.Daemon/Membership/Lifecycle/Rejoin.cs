using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Asks the other members to replace a member that has lost acknowledged state by a new, empty one at the same address. They refuse as long as they need
/// its data. The node then waits, and its data stays untouched.
/// </summary>
/// <param name="self">The member to replace.</param>
/// <param name="cluster">The last cluster file that this node got.</param>
internal sealed class Rejoin(ClusterMember self, NodeIdentity identity, ClusterFile cluster, IPlatform platform, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);

    /// <summary>A forced recovery reaches one node after the other. While the order for this node may be in flight, it must not be replaced.</summary>
    private static readonly TimeSpan s_forcedRecoveryTakes = TimeSpan.FromSeconds(10);

    /// <summary>The successor's incarnation. It is the same after a restart, so that the node finds the member that it asked for.</summary>
    private readonly ulong _incarnation = StableHash.Of(BitConverter.GetBytes(identity.Incarnation)) | 1;
    private readonly CancellationTokenSource _stop = new();
    private string _blockedReason = "";
    private long? _forcedRecoverySeenNs;

    /// <summary>Why the other members do not agree yet. Empty before their first answer.</summary>
    public string BlockedReason => Volatile.Read(ref _blockedReason);

    /// <summary>Asks until the topology has the successor, and returns that cluster file.</summary>
    /// <exception cref="OperationCanceledException">The object was disposed.</exception>
    public async Task<ClusterFile> WaitAsync()
    {
        var stop = _stop.Token;
        while (true)
        {
            try
            {
                if ((await AddressProbe.RunAsync(self, cluster, identity, platform.Members, stop)).Boot == identity.Boot) return await AskAsync(stop);
                Volatile.Write(ref _blockedReason, $"the cluster knows it by the address {self.Address}, and this process does not answer there");
            }
            catch (KvException refusal)
            {
                // A cancelled request fails, too. The caller would end the process for that failure.
                stop.ThrowIfCancellationRequested();
                if (refusal.Message != _blockedReason) log.LogWarning("{Name} cannot rejoin yet: {Reason}", self.Name, refusal.Message);
                Volatile.Write(ref _blockedReason, refusal.Message);
            }

            await platform.DelayAsync(s_retryInterval, stop);
        }
    }

    public void Dispose() => _stop.Cancel();

    private static KvException Unavailable(string message) => new(KvError.Unavailable, message);

    /// <exception cref="RemovedException">The cluster continues without this node. A member with its name may be another host.</exception>
    /// <exception cref="KvException">The refusal of the first reachable member, or the reason why none is reachable.</exception>
    private async Task<ClusterFile> AskAsync(CancellationToken stop)
    {
        KvException? refusal = null;
        foreach (var other in cluster.Topology.Members.Where(member => member.Id != self.Id))
        {
            try
            {
                if (await AskAsync(other, stop) is { } next) return next;
            }
            catch (KvException e) when (!stop.IsCancellationRequested)
            {
                if (refusal is null || refusal.Code == KvError.Unreachable) refusal = e;
            }
        }

        throw refusal ?? Unavailable("the other nodes know an older topology than this one");
    }

    /// <summary>Returns null if that member has an older topology than this node.</summary>
    private async Task<ClusterFile?> AskAsync(ClusterMember other, CancellationToken stop)
    {
        var members = platform.Members;
        var topology = await members.TopologyAsync(other.Address, members.ChangeTimeout, cluster, stop);
        if (topology.Version < cluster.Topology.Version) return null;
        if (IsInForcedRecovery(topology)) throw Unavailable("a forced recovery is in progress, and this node waits for its part");
        var known = topology.Members.FirstOrDefault(member => member.Node == self.Id.Value);
        if (known?.State == MemberState.Leaving) throw Unavailable("it was told to leave the cluster, and is removed when the others have its data");
        if (known is not null)
        {
            var successor = new NewMember(self.Name, self.Address, _incarnation) { Zone = self.Zone, Weight = (uint)self.Weight };
            await members.ChangeAsync(other.Address, new ChangeRequest.Replace(self.Name, successor), members.ChangeTimeout, cluster, stop);
        }

        return await members.ClusterFileAsync(other, self with { Incarnation = _incarnation }, cluster, platform.WallTime(), stop)
            ?? throw (known is null ? new RemovedException(self.Name) : Unavailable($"{other.Name} does not have the new topology yet"));
    }

    private bool IsInForcedRecovery(TopologyReply topology) => topology.Version >= cluster.Topology.Version + TopologyReply.VersionsPerRescue
        && platform.Since(_forcedRecoverySeenNs ??= platform.Clock.BootTimeNs) < s_forcedRecoveryTakes;
}
