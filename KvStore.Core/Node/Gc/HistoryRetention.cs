using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine.History;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Gc;

/// <summary>Keeps the etcd history within its limit, and drops the rows before a Compact call.</summary>
internal sealed class HistoryRetention(NodeContext context, HistoryLimit limits, LocalReplica led) : IRetention
{
    /// <summary>A Compact call must not cancel a watch that has only missed a failover.</summary>
    private const long CompactionDelayMs = 10_000;

    /// <summary>The rows from <see cref="_first"/> on, except the newest. So each row is measured only once.</summary>
    private readonly Queue<(int Bytes, long AtMs)> _rows = [];

    private long _first;
    private long _bytes;
    private LogIndex _seen;
    private long _dueNs;

    /// <summary>A writer of large values fills a small disk in seconds. Without writes, only the free space can change.</summary>
    public bool IsDue => led.Store.Applied.Index != _seen || context.NowNs >= _dueNs;

    public void Run()
    {
        using var view = led.Store.PinBoth();
        var history = new HistoryView(view, mayWait: true);
        _seen = view.System.ReadIndex;
        _dueNs = history.Revision == 0 ? long.MaxValue : context.NowNs + NodeServices.SecondNs;
        if (history.Revision == 0) return;

        Measure(history);
        var limit = limits.Of(led);
        led.Status.Usage.HistoryBytes = _bytes;
        led.Status.Usage.ReducedHistoryBytes = limit < context.Options.HistoryBytes && _bytes > limit / 2 ? limit : 0;
        if (context.Topology.Level.Number < FeatureLevel.Retention) return;

        var restored = context.Topology.Restore.FirstEtcdRevision;
        if (history.Revision < restored) Propose(restored, restored);
        else if (CountExcess(limit, history.Compacted) is > 0 and var excess) Propose(_first, _first + excess);
    }

    private void Measure(HistoryView history)
    {
        var oldest = history.OldestRow();
        for (; _first < oldest && _rows.TryDequeue(out var gone); _first++) _bytes -= gone.Bytes;
        _first = oldest;
        while (_first + _rows.Count < history.Revision)
        {
            var row = history.Measure(_first + _rows.Count).GetValueOrDefault();
            _rows.Enqueue(row);
            _bytes += row.Bytes;
        }
    }

    private int CountExcess(long limit, long compacted)
    {
        var oldMs = context.Clock.WallMs - CompactionDelayMs;
        var left = _bytes;
        var count = 0;
        foreach (var row in _rows.Take(HistoryTrimEntry.MaxRows))
        {
            if (left <= limit && !(_first + count < compacted && row.AtMs < oldMs)) break;
            left -= row.Bytes;
            count++;
        }

        return count;
    }

    /// <summary>If the entry is lost, the next run finds the same rows.</summary>
    private void Propose(long first, long kept) => led.Post(replica => replica.ProposeCleanup(HistoryTrimEntry.Of(first, kept)));
}
