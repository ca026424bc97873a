using System.Diagnostics;
using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Probes the address by which the cluster knows this node. If another process answers there as this member, this one must stop. If no process answers
/// there for a while, not even to the other members, this node has a new address, and announces it. It returns to one of its
/// <see cref="PreferredAddresses"/> once that leads to it.
/// </summary>
internal sealed class AddressMonitor(NodeLifecycle lifecycle, IFileSystem files, KvdConfig config, ILogger log) : IDisposable
{
    /// <summary>A node without a majority probes sooner, and one that misses its address every second.</summary>
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    /// <summary>The wait before a node announces a new address. Until then, the original of a cloned directory may still start.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    /// <summary>The wait if this directory is known to be the original.</summary>
    private static readonly TimeSpan s_timeoutOfOriginal = TimeSpan.FromSeconds(3);

    private readonly MemberClient _members = MemberClient.OverSockets(new PeerTimeouts(config.TimeoutMs));
    private readonly CancellationTokenSource _stop = new();
    private readonly ProbeSchedule _ownAddressProbes = new(probesPerRound: 1);

    /// <summary>Any member can tell this node of a successor, so it asks one in each round.</summary>
    private readonly ProbeSchedule _successorProbes = new(probesPerRound: 1);
    private long? _missingSince;

    /// <summary>Whether only another member reached this node's address at the last successful probe.</summary>
    private bool _isBehindNat;

    private uint _returnAttempts;

    public PreferredAddresses Preferred { get; } = new(files, config);

    /// <summary>Probes until the monitor is disposed.</summary>
    /// <param name="fatal">Called if this directory is a clone. Nothing else is a reason to stop: this host may lack descriptors or space for a moment.</param>
    public async Task WatchAsync(Action<Exception> fatal)
    {
        var stop = _stop.Token;
        for (long? probedAt = null; !stop.IsCancellationRequested; await Task.Delay(WholeSeconds.UntilNext, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing))
        {
            if (lifecycle.Cluster is not { } cluster || cluster.Topology.Find(lifecycle.Self) is not { } self) continue;
            if (lifecycle.IsNewMember) continue;
            var isAlone = _missingSince is not null || lifecycle.Node is { ReachesMajority: false };
            var asked = _successorProbes.NextRound(isAlone ? cluster.Topology.Members.Remove(self) : []);
            var isScheduled = _ownAddressProbes.NextRound(isAlone ? [self] : []).Count > 0;
            var isRecent = probedAt is { } last && Stopwatch.GetElapsedTime(last) < s_interval;
            try
            {
                await RequireNoSuccessorAsync(asked, cluster, self, stop);
                if (isRecent && !isScheduled && _missingSince is null) continue;
                await ProbeAsync(cluster, self, stop);
                probedAt = Stopwatch.GetTimestamp();
            }
            catch (ClonedDirectoryException clone) when (!stop.IsCancellationRequested)
            {
                fatal(clone);
                return;
            }
            catch (Exception e)
            {
                // A cancelled request fails, too.
                if (!stop.IsCancellationRequested)
                    log.LogWarning("{Name} could not check or change its address {Address}, and tries again: {Reason}", self.Name, self.Address, e.Message);
            }
        }
    }

    public void Dispose() => _stop.Cancel();

    private async Task ProbeAsync(ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        var probe = await AddressProbe.RunAsync(self, cluster, lifecycle.Identity, _members, stop);
        if (probe.Boot is { } boot)
        {
            if (boot != lifecycle.Identity.Boot) throw new ClonedDirectoryException(DuplicateNodeCheck.Explain(self));
            OriginalMark.Put(files, config.DataDirectory);
            (_missingSince, _isBehindNat) = (null, probe.IsIndirect);
            Preferred.OnReached(self.Address);
            if (config.IsAdvertiseGiven && $"{config.Advertise}" != self.Address)
                await AnnounceAsync(cluster.Topology.Members.Where(member => member.Id != self.Id), cluster, self, stop);
            else lifecycle.Node?.ReportAddressBlockedReason("");
            await ReturnAsync(cluster, self, stop);
            return;
        }

        // A new address needs another member to take it. And behind NAT, this node alone cannot know whether its address works.
        var isAlone = probe.Unreaching.Count == 0;
        if (isAlone && _isBehindNat) return;
        _missingSince ??= Stopwatch.GetTimestamp();
        Preferred.OnMissing(self.Address);
        if (isAlone) lifecycle.Node?.ReportAddressBlockedReason($"this host does not reach {self.Address}, and no other member answers");
        else if (Stopwatch.GetElapsedTime(_missingSince.Value) >= TimeoutAt(self.Address)) await AnnounceAsync(probe.Unreaching, cluster, self, stop);
        else lifecycle.Node?.ReportAddressBlockedReason("");
    }

    /// <summary>
    /// While this process was paused, or its host was off the network, a process on a clone of its directory may have announced a new address. The other
    /// members then no longer dial this one, so it asks them.
    /// </summary>
    /// <exception cref="ClonedDirectoryException">A clone has taken over.</exception>
    private async Task RequireNoSuccessorAsync(
        List<ClusterMember> asked, ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        foreach (var other in asked)
        {
            try
            {
                var topology = await _members.TopologyAsync(other.Address, _members.Timeouts.Probe, cluster, stop);
                _successorProbes.OnAnswered();
                if (topology.Version <= cluster.Topology.Version) continue;
                if (topology.Members.FirstOrDefault(member => member.Node == self.Id.Value) is not { } known || known.Address == self.Address) continue;
                var boot = await _members.BootAtAsync(known.Address, self.Incarnation, cluster, lifecycle.Identity, stop);
                if (boot is null || boot == lifecycle.Identity.Boot) return;
                throw new ClonedDirectoryException($"{self.Name} runs at {known.Address} now, on a copy of this data directory: "
                    + "it took over while this process was silent. Only one of them may run");
            }
            catch (KvException) when (!stop.IsCancellationRequested)
            {
                // The next member may answer.
            }
        }
    }

    /// <summary>A host name gets the long timeout, because DNS may be down, or may soon return the new address.</summary>
    private TimeSpan TimeoutAt(string address) =>
        HostPort.TryParse(address, out var known) && IPAddress.TryParse(known.Host, out _) && OriginalMark.IsIn(files, config.DataDirectory)
            ? s_timeoutOfOriginal : s_timeout;

    /// <summary>
    /// Tries one preferred address. The present one works, so all live members must reach the other one first: some
    /// name servers get a record later than others.
    /// </summary>
    private async Task ReturnAsync(ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        var candidates = Preferred.CandidatesFor(self, cluster.Topology);
        if (candidates.Length == 0 || lifecycle.Node is not { ReachesMajority: true } node) return;
        var moved = self with { Address = candidates[_returnAttempts++ % candidates.Length] };
        var others = cluster.Topology.Members.Where(member => member.Id != self.Id && node.IsAlive(member.Id)).ToList();
        try
        {
            foreach (var other in others)
            {
                var probe = await AddressProbe.AskAsync(other, moved, cluster, _members, stop);
                if (probe.Boot != lifecycle.Identity.Boot) return;
            }

            foreach (var other in others)
                if (await TryMoveAsync(other, moved, cluster, stop)) return;
        }
        catch (KvException failure) when (!stop.IsCancellationRequested)
        {
            log.LogWarning("{Name} could not try the address {Address}: {Reason}", self.Name, moved.Address, failure.Message);
        }
    }

    /// <summary>Asks another member to change this member's address.</summary>
    /// <exception cref="KvException">It refuses, or does not answer.</exception>
    private async Task<bool> TryMoveAsync(ClusterMember other, ClusterMember moved, ClusterFile cluster, CancellationToken stop)
    {
        var newer = await _members.ClusterFileAsync(other, moved, cluster, DateTimeOffset.UtcNow, stop);
        if (newer is null || newer.Topology.Find(moved.Id)?.Address != moved.Address) return false;
        log.LogWarning("the cluster knows {Name} by its new address {Address}", moved.Name, moved.Address);
        lifecycle.Adopt(newer.Topology);
        return true;
    }

    private async Task AnnounceAsync(IEnumerable<ClusterMember> others, ClusterFile cluster, ClusterMember self, CancellationToken stop)
    {
        var blockedReason = "";
        foreach (var other in others)
        {
            if (!HostPort.TryParse(other.Address, out var known) || OwnAddress.Of("", config, known.Host) is not { } address) continue;
            if ($"{address}" == self.Address) continue;
            try
            {
                if (!await TryMoveAsync(other, self with { Address = $"{address}" }, cluster, stop)) continue;
                lifecycle.Node?.ReportAddressBlockedReason("");
                return;
            }
            catch (KvException refusal) when (!stop.IsCancellationRequested)
            {
                blockedReason = refusal.Message;
                log.LogWarning("{Other} does not accept the new address {Address} of {Name} yet: {Reason}", other.Name, address, self.Name, refusal.Message);
            }
        }

        lifecycle.Node?.ReportAddressBlockedReason(blockedReason);
    }
}
