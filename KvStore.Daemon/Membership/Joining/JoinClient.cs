using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>
/// A node that waits for its cluster. It repeats its application until it gets the cluster file, and says each time which of the other nodes it reaches.
/// The seed node does the same, and applies to itself.
/// </summary>
/// <param name="pending">The cluster that the node waits for.</param>
/// <param name="self">The constant part of the application.</param>
/// <param name="keep">Writes the addresses that the node can ask to the disk.</param>
internal sealed class JoinClient(PendingCluster pending, JoinApplication self, Action<PendingCluster> keep, IPlatform platform, ILogger log)
{
    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The pause between two requests to join grows to this. Each request may cost a TLS handshake, and the node may
    /// repeat it for minutes, until the last node has started.
    /// </summary>
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMilliseconds(500);

    /// <summary>The asked node may first have to find out that a link is blocked.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(4);

    private readonly HashSet<ulong> _reached = [];
    private string _blockedReason = "";
    private string _logged = "";
    private volatile string? _cancellation;

    public PendingCluster Pending { get; private set; } = pending;

    /// <summary>Null except on the seed node of a secured cluster.</summary>
    public TlsKey? Key { get; } = pending.Plan is { IsSecured: true } secured ? TlsKey.Of(secured.Secret.Span) : null;

    /// <summary>Null except on the seed node.</summary>
    public BootstrapBarrier? Barrier { get; } = pending.Plan is { } plan ? new BootstrapBarrier(plan) : null;

    /// <summary>The newest answer, or an empty one before the first.</summary>
    public JoinAnswer Last { get; private set; } = new();

    /// <summary>Why this node will never be admitted. Null as long as it may be.</summary>
    public KvException? Refusal { get; private set; }

    /// <summary>Whether an operator has cancelled the join. The cluster never admits this incarnation again.</summary>
    public bool IsCancelled => _cancellation is not null;

    private Hello Hello => new() { Name = BuildInfo.Version, Incarnation = self.Incarnation };

    /// <summary>Applies once.</summary>
    /// <exception cref="KvException">No node accepts the application. The message is that of the inviting node.</exception>
    public async Task AskAsync(CancellationToken stop)
    {
        var application = self with { Reached = [.. _reached], BlockedReason = _blockedReason };
        if (Barrier is not null)
        {
            Last = Barrier.Admit(application, platform.Clock.BootTimeNs / 1_000_000);
            return;
        }

        var credentials = Pending.Key is { } key ? new Credentials(key, default) : null;
        KvException? refusal = null;
        foreach (var host in Pending.Hosts.TakeWhile(_ => !IsCancelled))
        {
            try
            {
                Last = await platform.Members.ApplyAsync(host, Hello, application, platform.Members.Timeouts.Scale(s_timeout), credentials, stop);
                return;
            }
            catch (KvException e)
            {
                if (e.Code == Change.JoinCancelled) _cancellation = e.Message;
                refusal ??= e;
            }
        }

        throw _cancellation is { } message ? new KvException(KvError.InvalidRequest, message) : refusal!;
    }

    /// <summary>Applies once, and returns the cluster file if this node is a member now.</summary>
    /// <exception cref="KvException">No node accepts the application.</exception>
    public async Task<ClusterFile?> TryEnterAsync(CancellationToken stop)
    {
        await AskAsync(stop);
        Refusal = null;
        if (Last.ClusterFile.Length == 0) return Barrier?.Begin();
        var cluster = ClusterFile.TryDecode(Last.ClusterFile.Span)
            ?? throw new KvException(KvError.UnsupportedVersion, "the cluster has a newer release: install that one here, too");
        return await FloorCheck.ObstacleAsync(cluster, platform.Members, stop) is { } obstacle
            ? throw new KvException(KvError.UnsupportedVersion, obstacle)
            : cluster;
    }

    /// <summary>Applies until the node gets the cluster file.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<ClusterFile> WaitAsync(CancellationToken stop)
    {
        // The seed node sends the request to itself. That needs no handshake, so its pause does not grow.
        var backoff = new Backoff(s_firstPause, Barrier is null ? s_longestPause : s_firstPause);
        while (true)
        {
            stop.ThrowIfCancellationRequested();
            try
            {
                if (await TryEnterAsync(stop) is { } cluster) return cluster;
                RememberHosts();
                if (await ReachAsync(stop))
                {
                    backoff.Reset();
                    continue;
                }
            }
            catch (Exception e) when (e is KvException or DiskException)
            {
                stop.ThrowIfCancellationRequested();
                if (e is KvException { Code: KvError.InvalidRequest or KvError.Unauthorized or KvError.AlreadyInitialized } refusal) Refusal = refusal;
                if (e.Message != _logged) log.LogWarning("still waits for a cluster: {Reason}", e.Message);
                _logged = e.Message;
            }

            await platform.DelayAsync(backoff.Next(), stop);
        }
    }

    /// <summary>Probes the other nodes. Returns whether one was reached for the first time.</summary>
    public async Task<bool> ReachAsync(CancellationToken stop)
    {
        var others = Last.Arrived.Where(other => other.Incarnation != self.Incarnation && !_reached.Contains(other.Incarnation)).ToList();
        var needed = Barrier is null ? null : FeatureLevel.Newest;
        var reasons = await Task.WhenAll(others.Select(other => platform.Members.BlockedReasonAsync(self.Name, Hello, other, needed, stop)));
        _reached.UnionWith(others.Where((_, i) => reasons[i].Length == 0).Select(other => other.Incarnation));
        _blockedReason = Array.Find(reasons, reason => reason.Length > 0) ?? "";
        return Array.Exists(reasons, reason => reason.Length == 0);
    }

    /// <summary>If the inviting node goes down, any of the others may have the cluster file.</summary>
    /// <exception cref="DiskException">The addresses cannot be written now.</exception>
    private void RememberHosts()
    {
        var inviter = Pending.Hosts[0];
        string[] hosts = [inviter, .. Last.Arrived.Select(other => other.Address).Where(address => address != inviter && address != self.Address)];
        if (hosts.SequenceEqual(Pending.Hosts)) return;
        var pending = Pending with { Hosts = hosts };
        keep(pending);
        Pending = pending;
    }
}
