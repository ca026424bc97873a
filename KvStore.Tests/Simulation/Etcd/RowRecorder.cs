using KvStore.Core.Node.StateMachine.History;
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
                var history = new HistoryView(view, mayWait: true);
                while (_rows.Count < history.Revision && history.RowOf(_rows.Count + 1)?.Changes is { } row) _rows[_rows.Count + 1] = row;
                if (_rows.Count == history.Revision) _seen = store.Applied.Index;
            }
            catch (IOException)
            {
                // This disk has a fault. Another replica has the rows, too.
            }
        }
    }
}
