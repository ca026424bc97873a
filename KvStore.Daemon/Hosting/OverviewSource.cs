using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Hosting;

/// <summary>Samples a node for the graphs and the events of its status page.</summary>
internal sealed class OverviewSource : IDisposable
{
    private readonly KvdConfig _config;
    private readonly Func<KvNode?> _node;
    private readonly LastHour _lastHour;
    private readonly RecentEvents _events = new();
    private readonly BackupMonitor _backups;
    private readonly Timer _backupTimer;
    private readonly Timer _graphTimer;
    private readonly Timer _eventTimer;

    /// <param name="node">Returns null while the store is closed.</param>
    public OverviewSource(KvdConfig config, Func<KvNode?> node, NodeMetrics metrics, IClock clock)
    {
        (_config, _node) = (config, node);
        _lastHour = new LastHour(clock);
        _graphTimer = new Timer(_ => _lastHour.Note(node()?.Health, metrics.Latency), null, LatencyWindow.SliceTime, LatencyWindow.SliceTime);
        _backups = new BackupMonitor(config.SnapshotDirectory);
        _backupTimer = new Timer(_ => PublishBackup(node()), null, LatencyWindow.SliceTime, LatencyWindow.SliceTime);
        _eventTimer = WholeSeconds.Every(() => NoteEvents(node(), clock.WallMs));
    }

    public OverviewDocument Read(ClusterHealth? health, string blockedReason)
    {
        var (samples, latencies, untilMs) = _lastHour.Read();
        return new OverviewDocument(_config.NodeName, blockedReason, health, samples, untilMs)
        {
            Latencies = latencies,
            Events = _events.Read(),
            SnapshotMs = NewestSnapshot(_node()?.Topology.ClusterId ?? 0) is { } begun
                ? new DateTimeOffset(begun).ToUnixTimeMilliseconds()
                : null,
        };
    }

    public DateTime? NewestSnapshot(UInt128 cluster) => _backups.NewestSnapshot(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), cluster);

    public BackupReport ReadBackup(UInt128 cluster) => _backups.Read(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), cluster);

    public void Dispose()
    {
        _backupTimer.Dispose();
        _graphTimer.Dispose();
        _eventTimer.Dispose();
    }

    /// <summary>A network mount that hangs blocks only one thread.</summary>
    private void PublishBackup(KvNode? node)
    {
        if (node is null || !Monitor.TryEnter(_backups)) return;
        node.Coordinator.Health.Backup = ReadBackup(node.Topology.ClusterId);
        Monitor.Exit(_backups);
    }

    private void NoteEvents(KvNode? node, long nowMs)
    {
        // A node that has just started has not heard its peers yet, and would report them as down.
        if (node is not { HasCaughtUp: true, Health: { } health }) return;
        _events.Note(health, nowMs);
        _events.NoteRebuilds(_config.NodeName, Volatile.Read(ref node.Counters.SnapshotsInstalled), nowMs);
    }
}
