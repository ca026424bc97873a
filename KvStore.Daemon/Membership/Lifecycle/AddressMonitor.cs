using System.Diagnostics;
using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Bootstrap;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// The cluster knows each member by an address. This node looks who answers at its own: another process there is the member, so this one must stop. If
/// the others find nobody there either, for a while, this node has a new address, and tells them.
/// </summary>
internal sealed class AddressMonitor(NodeLifecycle lifecycle, IFileSystem files, KvdConfig config, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_every = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_whileAlone = TimeSpan.FromSeconds(1);

    /// <summary>Until then, the original of a copied directory may still start.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    /// <summary>This directory is the original, so nobody else can start.</summary>
    private static readonly TimeSpan s_timeoutOfOriginal = TimeSpan.FromSeconds(3);

    private readonly PeerTimeouts _timeouts = new(config.TimeoutMs);
    private readonly CancellationTokenSource _stop = new();
    private long? _missingSince;

    /// <summary>When this node was last found, only another member reached its address.</summary>
    private bool _isBehindNat;

    /// <summary>Looks again and again.</summary>
    /// <param name="fatal">Called if this is a copy. Nothing else is a reason to stop: this host may lack descriptors or space for a moment.</param>
    public async Task WatchAsync(Action<Exception> fatal)
    {
        var stop = _stop.Token;
        for (long? lookedAt = null; !stop.IsCancellationRequested; await Task.Delay(s_whileAlone, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing))
        {
            var isAlone = _missingSince is not null || lifecycle.Node is { ReachesMajority: false };
            if ((!isAlone && lookedAt is { } last && Stopwatch.GetElapsedTime(last) < s_every) || lifecycle.Cluster is not { } cluster || cluster.Topology.Find(lifecycle.Self) is not { } self) continue;
            try
            {
                if (isAlone) await RequireNoSuccessorAsync(cluster, self, stop);
                await LookAsync(cluster, self, stop);
                lookedAt = Stopwatch.GetTimestamp();
            }
            catch (ClonedDirectoryException copy) when (!stop.IsCancellationRequested)
            {
                fatal(copy);
                return;
            }
            catch (Exception blockedReason)
            {
                // A question that was cut short has failed, too.
                if (!stop.IsCancellationRequested) log.LogWarning("{Name} could not check or change its address {Address}, and tries again: {Reason}", self.Name, self.Address, blockedReason.Message);
            }
        }
    }

    public void Dispose() => _stop.Cancel();

    private async Task LookAsync(ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        var probe = await AddressProbe.RunAsync(self, cluster, lifecycle.Identity, _timeouts, stop);
        if (probe.Boot is { } boot)
        {
            if (boot != lifecycle.Identity.Boot) throw new ClonedDirectoryException(DuplicateNodeCheck.Explain(self));
            OriginalMark.Put(files, config.DataDirectory);
            (_missingSince, _isBehindNat) = (null, probe.IsIndirect);
            if (config.IsAdvertiseGiven && $"{config.Advertise}" != self.Address) await TellAsync(cluster.Topology.Members.Where(member => member.Id != self.Id), cluster, self, stop);
            else lifecycle.Node?.ReportAddressBlockedReason("");
            return;
        }

        // Without another member, nobody can be told. And behind NAT, this node alone cannot know whether its address works.
        var isAlone = probe.Unreaching.Count == 0;
        if (isAlone && _isBehindNat) return;
        _missingSince ??= Stopwatch.GetTimestamp();
        if (isAlone) lifecycle.Node?.ReportAddressBlockedReason($"this host does not reach {self.Address}, and no other member answers");
        else if (Stopwatch.GetElapsedTime(_missingSince.Value) >= TimeoutAt(self.Address)) await TellAsync(probe.Unreaching, cluster, self, stop);
        else lifecycle.Node?.ReportAddressBlockedReason("");
    }

    /// <summary>
    /// While this process was stopped, or its host was off the network, one on a copy of its directory may have told the others a new address. They do not call this
    /// one any more, so it asks them.
    /// </summary>
    /// <exception cref="ClonedDirectoryException">That is so.</exception>
    private async Task RequireNoSuccessorAsync(ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        foreach (var other in cluster.Topology.Members.Where(member => member.Id != self.Id))
        {
            try
            {
                var topology = await MemberClient.AskMemberAsync(other.Address, FrameType.Topology, default, TopologyReply.Decode, _timeouts.Probe, cluster, stop);
                if (topology.Version <= cluster.Topology.Version || topology.Members.FirstOrDefault(member => member.Node == self.Id.Value) is not { } known || known.Address == self.Address) continue;
                if (await DuplicateNodeCheck.BootAtAddressOfAsync(self with { Address = known.Address }, cluster, lifecycle.Identity, _timeouts, stop) is { } boot && boot != lifecycle.Identity.Boot)
                    throw new ClonedDirectoryException($"{self.Name} runs at {known.Address} now, on a copy of this data directory: it took over while this process was silent. Only one of them may run");
                return;
            }
            catch (KvException) when (!stop.IsCancellationRequested)
            {
                // The next one may answer.
            }
        }
    }

    /// <summary>A name may lead to the new address in a moment, or the name service may be down.</summary>
    private TimeSpan TimeoutAt(string address) =>
        HostPort.TryParse(address, out var known) && IPAddress.TryParse(known.Host, out _) && OriginalMark.IsIn(files, config.DataDirectory) ? s_timeoutOfOriginal : s_timeout;

    private async Task TellAsync(IEnumerable<ClusterMember> others, ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        var blockedReason = "";
        foreach (var other in others)
        {
            if (!HostPort.TryParse(other.Address, out var known) || OwnAddress.Of("", config, known.Host) is not { } address || $"{address}" == self.Address) continue;
            try
            {
                var newer = await Rejoin.AskForClusterAsync(other, cluster, self with { Address = $"{address}" }, _timeouts, stop);
                if (newer?.Topology.Find(self.Id)?.Address != $"{address}") continue;
                log.LogWarning("the cluster knows {Name} by its new address {Address}", self.Name, address);
                lifecycle.Adopt(newer.Topology);
                lifecycle.Node?.ReportAddressBlockedReason("");
                return;
            }
            catch (KvException refusal) when (!stop.IsCancellationRequested)
            {
                blockedReason = refusal.Message;
                log.LogWarning("{Other} does not take the new address {Address} of {Name} yet: {Reason}", other.Name, address, self.Name, refusal.Message);
            }
        }

        lifecycle.Node?.ReportAddressBlockedReason(blockedReason);
    }
}
