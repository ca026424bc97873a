using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Bootstrap;

/// <summary>
/// A node that waits for its cluster. It asks until somebody gives it the cluster file, and says each time which of the others it reaches. The founder
/// does the same, and asks itself.
/// </summary>
/// <param name="pending">What it waits for.</param>
/// <param name="self">What it says of itself each time.</param>
/// <param name="keep">Writes to disk which nodes it can ask.</param>
internal sealed class JoinClient(PendingCluster pending, JoinApplication self, Action<PendingCluster> keep, ILogger log, PeerTimeouts timeouts = default)
{
    private static readonly TimeSpan s_askEvery = TimeSpan.FromMilliseconds(100);

    /// <summary>Who is asked may first have to find out that a way is blocked.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(4);

    private readonly HashSet<ulong> _reached = [];
    private string _blockedReason = "";
    private string _complaint = "";

    public PendingCluster Pending { get; private set; } = pending;

    /// <summary>Only the founder of a secured cluster has it already.</summary>
    public TlsKey? Key { get; } = pending.Plan is { IsSecured: true } secured ? TlsKey.Of(secured.Secret.Span) : null;

    /// <summary>Only the founder has one.</summary>
    public BootstrapBarrier? Barrier { get; } = pending.Plan is { } plan ? new BootstrapBarrier(plan) : null;

    /// <summary>The newest answer; empty before the first.</summary>
    public JoinAnswer Last { get; private set; } = new();

    /// <summary>Why it will never be let in; null as long as it may be.</summary>
    public KvException? Refusal { get; private set; }

    /// <summary>Asks once.</summary>
    /// <exception cref="KvException">No node lets it in. The message is that of the node that invited it.</exception>
    public async Task AskAsync(CancellationToken stop)
    {
        var arrival = self with { Reached = [.. _reached], BlockedReason = _blockedReason };
        if (Barrier is not null)
        {
            Last = Barrier.Admit(arrival, Environment.TickCount64);
            return;
        }

        using var body = new FrameBuffer();
        arrival.Encode(body);
        KvException? refusal = null;
        foreach (var host in Pending.Hosts)
        {
            try
            {
                Last = await MemberClient.AskAsync(host, Handshake, (FrameType)PeerFrame.Arrival, body.Written.ToArray(), JoinAnswer.Decode, timeouts.Scale(s_timeout), Pending.Key is { } key ? new Credentials(key, default) : null, stop);
                return;
            }
            catch (KvException e)
            {
                refusal ??= e;
            }
        }

        throw refusal!;
    }

    /// <summary>Asks until it gets the cluster file.</summary>
    /// <exception cref="OperationCanceledException">It was told to stop.</exception>
    public async Task<ClusterFile> WaitAsync(CancellationToken stop)
    {
        while (true)
        {
            stop.ThrowIfCancellationRequested();
            try
            {
                await AskAsync(stop);
                Refusal = null;
                if (Barrier?.Begin() is { } first) return first;
                if (Last.ClusterFile.Length > 0) return ClusterFile.TryDecode(Last.ClusterFile.Span) ?? throw new KvException(KvError.UnsupportedVersion, "the cluster has a newer release: install that one here, too");
                RememberHosts();
                if (await ReachAsync(stop)) continue;
            }
            catch (Exception e) when (e is KvException or DiskException)
            {
                stop.ThrowIfCancellationRequested();
                if (e is KvException { Code: KvError.InvalidRequest or KvError.Unauthorized or KvError.AlreadyInitialized } refusal) Refusal = refusal;
                if (e.Message != _complaint) log.LogWarning("still waits for a cluster: {Reason}", e.Message);
                _complaint = e.Message;
            }

            await Task.Delay(s_askEvery, stop);
        }
    }

    private Hello Handshake => new() { Name = BuildInfo.Version, Incarnation = self.Incarnation };

    /// <summary>If the node that invited this one is down, any of the others may have the cluster file.</summary>
    /// <exception cref="DiskException">That cannot be kept now.</exception>
    private void RememberHosts()
    {
        string[] hosts = [Pending.Hosts[0], .. Last.Arrived.Select(other => other.Address).Where(address => address != Pending.Hosts[0] && address != self.Address)];
        if (hosts.SequenceEqual(Pending.Hosts)) return;
        var pending = Pending with { Hosts = hosts };
        keep(pending);
        Pending = pending;
    }

    /// <summary>Tries the addresses of the others. Returns whether it has reached one for the first time.</summary>
    private async Task<bool> ReachAsync(CancellationToken stop)
    {
        var others = Last.Arrived.Where(other => other.Incarnation != self.Incarnation && !_reached.Contains(other.Incarnation)).ToList();
        var blockedReasons = await Task.WhenAll(others.Select(other => Reachability.BlockedReasonAsync(self.Name, Handshake, other, Barrier is null ? null : FeatureLevel.Newest, timeouts, stop)));
        _reached.UnionWith(others.Where((_, i) => blockedReasons[i].Length == 0).Select(other => other.Incarnation));
        _blockedReason = Array.Find(blockedReasons, blockedReason => blockedReason.Length > 0) ?? "";
        return Array.Exists(blockedReasons, blockedReason => blockedReason.Length == 0);
    }
}
