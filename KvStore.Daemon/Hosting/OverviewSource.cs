using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Hosting;

/// <summary>Samples a node for the graphs and the events of its status page.</summary>
internal sealed class OverviewSource : IDisposable
{
    private readonly KvdConfig _config;
    private readonly LastHour _lastHour;
    private readonly RecentEvents _events = new();
    private readonly BackupMonitor _backups;
    private readonly RecentTokens _tokens;
    private readonly Timer _graphTimer;
    private readonly Timer _eventTimer;

    /// <param name="node">Returns null while the store is closed.</param>
    public OverviewSource(
        KvdConfig config, Func<KvNode?> node, NodeMetrics metrics, BackupMonitor backups, RecentTokens tokens,
        IClock clock)
    {
        (_config, _backups, _tokens) = (config, backups, tokens);
        _lastHour = new LastHour(clock);
        _graphTimer = new Timer(_ => _lastHour.Note(node()?.Health, metrics.Latency), null, LatencyWindow.SliceTime, LatencyWindow.SliceTime);
        _eventTimer = WholeSeconds.Every(() => NoteEvents(node(), clock.WallMs));
    }

    public OverviewDocument Read(ClusterHealth? health, string blockedReason, bool namesTokens)
    {
        var (samples, latencies, untilMs) = _lastHour.Read();
        return new OverviewDocument(_config.NodeName, blockedReason, health, samples, untilMs)
        {
            Latencies = latencies,
            Events = _events.Read(namesTokens ? _tokens.Events() : []),
            NamesTokens = namesTokens,
            SnapshotMs = _backups.Read().SnapshotMs,
        };
    }

    public void Dispose()
    {
        _graphTimer.Dispose();
        _eventTimer.Dispose();
    }

    private void NoteEvents(KvNode? node, long nowMs)
    {
        // A node that has just started has not heard its peers yet, and would report them as down.
        if (node is not { HasCaughtUp: true, Health: { } health }) return;
        _events.Note(health, nowMs);
        _events.NoteCopies(_config.NodeName, Volatile.Read(ref node.Counters.SnapshotsInstalled), nowMs);
    }
}
