using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Runs;
using KvStore.Tests.Storage;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>
/// Stores a few large values among many small ones. When the large ones are dead, the bytes of the tables must follow
/// the live bytes within a day, without further writes.
/// </summary>
internal sealed class SpaceCheck(SimCluster cluster, Prng random)
{
    private const string Prefix = SimulationRun.LastWritesPrefix + "/old/";
    private const long YearMs = 365 * AgedCluster.DayMs;
    private const long LargeTtlMs = 2 * YearMs;

    /// <summary>What a table needs for a record, besides its key and its value.</summary>
    private const int RecordBytes = 32;

    private readonly List<WriteOperation> _small = [];
    private readonly List<WriteOperation> _large = [];
    private long _filledMs;

    /// <inheritdoc cref="AgeCounts.DeepStores"/>
    public int DeepStores { get; private set; }

    /// <inheritdoc cref="AgeCounts.FreedBytes"/>
    public long FreedBytes { get; private set; }

    private long AgeMs => cluster.TrueMs() - _filledMs;

    public void Fill()
    {
        var expiringHalves = random.Next(3);
        for (var n = 0; n < 600; n++)
        {
            var ttlMs = random.Chance(1, 20) ? random.Next(1, int.MaxValue) : random.Chance(1, 2) ? 10 * YearMs : 0;
            _small.Add(Put($"{n}", random.Next(1, random.Chance(1, 20) ? 4_000 : 20), ttlMs));
            if (n % 15 != 0) continue;
            var bytes = random.Next(20_000, 60_000);
            _large.Add(Put($"{n}/large", bytes, random.Next(2) < expiringHalves ? LargeTtlMs : 0));
        }

        cluster.Write([.. _small, .. _large]);
        _filledMs = cluster.TrueMs();
        Flush();
        foreach (var node in cluster.Running) node.Storage.CompactAll();
    }

    public IEnumerable<string> Problems()
    {
        Flush();
        DeepStores = cluster.Running.Count(node => LevelsOf(node).Count(level => level.Tables > 0) >= 2);
        var before = cluster.Running.Sum(TableBytes);
        KillLargeValues();
        var limits = cluster.Running.Select(node => (Node: node, Bytes: LimitOf(node))).ToList();
        var exceeded = limits.Where(limit => TableBytes(limit.Node) > limit.Bytes);
        for (var dueMs = AgeMs + AgedCluster.DayMs; AgeMs < dueMs && exceeded.Any();) cluster.PassRound();
        FreedBytes = before - cluster.Running.Sum(TableBytes);
        foreach (var (node, bytes) in exceeded)
            yield return $"after a day, {node.Self} has {TableBytes(node)} bytes of tables; the limit is {bytes}";
    }

    /// <summary>Each record must have its last value, unless it was deleted or has expired.</summary>
    public IEnumerable<string> WrongRecords()
    {
        WriteOperation[] writes = [.. _small, .. _large];
        foreach (var (write, read) in writes.Zip(cluster.Read(writes.Select(write => write.Key))))
        {
            var isLive = write.Kind == WriteKind.Put && (write.TtlMs == 0 || (long)write.TtlMs > AgeMs);
            if (read.Found == isLive && (!isLive || read.Value.Span.SequenceEqual(write.Value.Span))) continue;
            var state = !read.Found ? $"is missing {read}" : isLive ? "has another value" : "still exists";
            yield return $"{Encoding.UTF8.GetString(write.Key.Span)} {state} after {AgeMs} ms, with TTL {write.TtlMs}";
        }
    }

    private static IReadOnlyList<LevelStatistics> LevelsOf(KvNode node) => node.Storage.ReadStatistics().Levels;

    private static long TableBytes(KvNode node) => LevelsOf(node).Sum(level => level.Bytes);

    /// <summary>Deletes those without a time to live, or makes them tiny. Then the others expire.</summary>
    private void KillLargeValues()
    {
        var deletedHalves = random.Next(3);
        var writes = _large.FindAll(put => put.TtlMs == 0).ConvertAll(put => random.Next(2) < deletedHalves
            ? new WriteOperation(WriteKind.Delete, put.Key)
            : put with { Value = put.Value[..1] });
        _large.RemoveAll(put => put.TtlMs == 0);
        _large.AddRange(writes);
        cluster.Write(writes);
        cluster.Pass(Math.Max(0, LargeTtlMs - AgeMs));
    }

    /// <summary>Twice the live bytes, and the dead space that a node leaves alone.</summary>
    private long LimitOf(KvNode node)
    {
        var (live, nowMs) = (0L, cluster.TrueMs());
        foreach (var replica in node.Replicas)
        {
            using var view = replica.Store.PinBoth();
            Add(view.Records);
            Add(view.System);
        }

        return (2 * live) + (cluster.Options.MemTableBytes / 8);

        void Add(ReadView view)
        {
            for (var all = view.Scan(Records.Key(""), Records.Key(""), includeOverlay: false); all.MoveNext();)
                if (!all.Info.IsDead(nowMs)) live += RecordBytes + all.Key.Length + all.Value.Length;
        }
    }

    private void Flush()
    {
        cluster.World.RunFor(AgedCluster.SecondNs / 4);
        foreach (var node in cluster.Running) node.Storage.RequestFlush();
        cluster.World.RunFor(AgedCluster.SecondNs / 4);
    }

    private WriteOperation Put(string name, int bytes, long ttlMs) =>
        WriteOperation.Put(Prefix + name, Records.Value(random, bytes)) with { TtlMs = (ulong)ttlMs };
}
