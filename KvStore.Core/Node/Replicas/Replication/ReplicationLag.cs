using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>How far the replicas of another node are behind those that this node leads.</summary>
/// <param name="Entries">The number of log entries that they have not acknowledged.</param>
/// <param name="Bytes">The size of those entries.</param>
/// <param name="Seconds">How many seconds the oldest of them has been waiting. Less than one counts as 0, because replication always takes a moment.</param>
/// <param name="Behind">How many replicas have waited for that long.</param>
/// <param name="Forgetful">How many replicas have lost entries that they had acknowledged.</param>
/// <param name="StoredMs">When one of them last acknowledged something new (ms since boot). 0 = not yet.</param>
internal readonly record struct ReplicationLag(long Entries, long Bytes, double Seconds, int Behind = 0, int Forgetful = 0, long StoredMs = 0)
{
    /// <summary>A healthy disk stores an entry in less time than this.</summary>
    private const int StoringSeconds = 3;

    /// <summary>Combines several partitions: sums, and the longest wait.</summary>
    public ReplicationLag With(ReplicationLag other) => new(
        Entries + other.Entries, Bytes + other.Bytes, Math.Max(Seconds, other.Seconds), Behind + other.Behind, Forgetful + other.Forgetful,
        Math.Max(StoredMs, other.StoredMs));

    /// <summary>
    /// Whether the node lacks entries, but has acknowledged none in any partition for a while. Its disk then hangs or is full, whatever the node
    /// says.
    /// </summary>
    /// <param name="upSinceMs">Since when this node has received heartbeats from the other one. Before that, it sent no entries.</param>
    public bool StoresNothing(long upSinceMs, long nowMs) =>
        Seconds >= StoringSeconds && nowMs - Math.Max(StoredMs, upSinceMs) >= StoringSeconds * 1000;
}

/// <summary>
/// Measures the lag of one partition's followers. Once a second it notes where the log ends. If a follower lacks an entry that was the last one ten
/// seconds ago, it is at least ten seconds late. So entries need no time stamps.
/// </summary>
internal sealed class LagMeter
{
    /// <summary>Sizes are summed up to this many entries. Beyond that, the mean size gives an estimate.</summary>
    private const int SummedEntries = 256;

    /// <summary>With more notes than this, every other one is dropped. So long waits are known less exactly.</summary>
    private const int MaxEnds = 16;

    private readonly List<(LogIndex Last, long AtNs)> _ends = [];
    private Term _term;

    /// <summary>Called before the followers are measured.</summary>
    /// <param name="term">The term of the leadership. Notes from an earlier one say nothing about entries that wait now.</param>
    /// <param name="held">The index that all followers have.</param>
    public void Look(Term term, LogIndex held, LogIndex last, long nowNs)
    {
        if (term != _term) _ends.Clear();
        _term = term;
        _ends.RemoveAll(end => end.Last <= held);
        if (last <= held || (_ends.Count > 0 && _ends[^1].Last == last)) return;
        _ends.Add((last, nowNs));
        if (_ends.Count <= MaxEnds) return;
        for (var i = _ends.Count - 2; i > 0; i -= 2) _ends.RemoveAt(i);
    }

    /// <param name="match">The index that the follower has acknowledged to this leader, or 0 if it has not answered yet.</param>
    /// <param name="isCopied">Whether the follower gets a snapshot, because it lacks more than the log holds.</param>
    public ReplicationLag Measure(LogIndex match, RaftLog log, long nowNs, bool isCopied = false)
    {
        if (match >= log.LastIndex) return default;

        // If a follower has not answered yet, it certainly lacks only the newer entries.
        if (match == LogIndex.Zero && !isCopied && _ends.Count > 0) match = _ends[0].Last.Previous;
        var entries = (long)(log.LastIndex - match);
        var seconds = 0L;
        foreach (var (last, atNs) in _ends)
        {
            if (last <= match) continue;
            seconds = (nowNs - atNs) / 1_000_000_000;
            break;
        }

        return new ReplicationLag(entries, BytesAfter(match, entries, log), seconds, Behind: seconds > 0 ? 1 : 0);
    }

    private static long BytesAfter(LogIndex match, long entries, RaftLog log)
    {
        var bytes = 0L;
        var counted = 0;
        for (var index = LogIndex.Max(match.Next, log.FirstIndex); index <= log.LastIndex && counted < SummedEntries; index = index.Next, counted++)
            bytes += log.SizeAt(index);
        return counted == 0 ? 0 : bytes * entries / counted;
    }
}
