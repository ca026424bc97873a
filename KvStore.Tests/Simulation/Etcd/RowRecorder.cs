using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Copies the rows of the history during a run, because a Compact call lets the cluster drop them.</summary>
internal sealed class RowRecorder(SimCluster cluster)
{
    private const long IntervalNs = 2_000_000;

    private readonly Dictionary<long, List<HistoryChange>> _rows = [];
    private LogIndex _seen;

    public List<HistoryChange>? Find(long revision) => _rows.GetValueOrDefault(revision);

    /// <summary>Returns the changes of all parts of a row, or null if it is gone.</summary>
    public static List<HistoryChange>? Read(EtcdHistoryView history, long revision)
    {
        var changes = new List<HistoryChange>();
        var rows = new RowCursor(history, revision);
        while (rows.MoveNext() && rows.Revision == revision) changes.AddRange(rows.ChangesIn(EtcdKeys.All));
        return rows.Revision > revision ? changes : null;
    }

    public void Record()
    {
        cluster.World.After(IntervalNs, Record);
        var partition = cluster.Topology.PartitionOf(EtcdKeys.Prefix);
        foreach (var node in cluster.Running)
        {
            if (node.Storage.Find(partition) is not { } store || store.Applied.Index <= _seen) continue;
            try
            {
                using var view = store.PinBoth();
                var history = new EtcdHistoryView(view, mayWait: true);
                while (_rows.Count < history.Revision && Read(history, _rows.Count + 1) is { } row) _rows[_rows.Count + 1] = row;
                if (_rows.Count == history.Revision) _seen = store.Applied.Index;
            }
            catch (IOException)
            {
                // This disk has a fault. Another replica has the rows, too.
            }
        }
    }
}
