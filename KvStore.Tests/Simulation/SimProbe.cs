using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation;

/// <summary>Sends strong writes to every partition again and again, and measures the longest time in which a partition acknowledged none.</summary>
internal sealed class SimProbe
{
    /// <summary>The prefix of the keys that it writes.</summary>
    public const string Prefix = "zprobe";

    private const long Millisecond = 1_000_000;

    private readonly SimCluster _cluster;
    private readonly (int Through, long IntervalMs, long TimeoutMs) _load;
    private readonly long[] _lastNs;
    private readonly string[] _keys;
    private readonly List<(int Partition, SimReply Reply)> _waiting = [];
    private long _longestNs;
    private long _sent;
    private bool _isStopped;

    /// <param name="through">The node that gets the requests. Tests make node 1 unhealthy.</param>
    public SimProbe(SimCluster cluster, int through = 2, long intervalMs = 50, long timeoutMs = 2_000)
    {
        _cluster = cluster;
        _load = (through, intervalMs, timeoutMs);
        _lastNs = new long[cluster.Topology.PartitionCount];
        Array.Fill(_lastNs, cluster.World.NowNs);
        _keys = [.. _lastNs.Select((_, partition) => KeyOf(cluster, new PartitionId((ushort)partition)))];
        Probe();
    }

    public long LongestGapMs => Math.Max(_longestNs, _cluster.World.NowNs - _lastNs.Min()) / Millisecond;

    /// <summary>Ends the open gaps: a new fault begins now, and gets its own time.</summary>
    public void RestartGaps()
    {
        _longestNs = LongestGapMs * Millisecond;
        Array.Fill(_lastNs, _cluster.World.NowNs);
    }

    public void Stop() => _isStopped = true;

    private void Probe()
    {
        if (_isStopped) return;
        foreach (var (partition, reply) in _waiting)
        {
            if (reply.Type != FrameType.WriteReply) continue;
            _longestNs = Math.Max(_longestNs, _cluster.World.NowNs - _lastNs[partition]);
            _lastNs[partition] = _cluster.World.NowNs;
        }

        _waiting.RemoveAll(waiting => waiting.Reply.IsDone);
        for (var partition = 0; partition < _keys.Length; partition++)
            _waiting.Add((partition, _cluster.Put(_load.Through, _keys[partition], $"z.probe{++_sent}", timeoutMs: _load.TimeoutMs)));
        _cluster.World.After(_load.IntervalMs * Millisecond, Probe);
    }

    private static string KeyOf(SimCluster cluster, PartitionId partition) =>
        Enumerable.Range(0, int.MaxValue).Select(i => $"{Prefix}{i}").First(key => cluster.PartitionOf(key) == partition);
}
