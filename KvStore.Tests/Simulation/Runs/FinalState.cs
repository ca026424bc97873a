using System.IO.Hashing;
using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Storage;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Reads what every replica shows when nothing moves any more: all that was acknowledged is applied, or was cut, so that is what it holds.</summary>
internal static class FinalState
{
    public static List<ReplicaContent> Read(IEnumerable<KvNode> nodes) =>
        [.. nodes.SelectMany(node => node.Replicas.Select(replica => Read(node.Self, replica.Id, replica.Store)))];

    private static ReplicaContent Read(NodeId node, PartitionId partition, PartitionStore store)
    {
        using var view = store.Pin();
        var records = new SortedDictionary<string, ReplicaRecord>(StringComparer.Ordinal);
        var all = view.Scan(Records.Key(""), Records.Key(""), includeOverlay: true);
        while (all.MoveNext())
        {
            var (info, key) = (all.Info, Encoding.UTF8.GetString(all.Key));
            if (key.StartsWith(SimulationRun.LastWritesPrefix, StringComparison.Ordinal) || EtcdKeys.Contains(all.Key)) continue;
            records.Add(key, new ReplicaRecord(
                info.IsTombstone ? "" : TaggedValue.WordOf(all.Value), info.Revision.ToWire(), info.ExpiresAtMs, info.IsTombstone));
        }

        var applied = store.Applied;
        var (own, journal) = ReadSystem(store);
        return new ReplicaContent(partition.Value, node.Value, new RecordVersion(applied.Term.Value, applied.Index.Value),
            records)
        { System = own, Journal = journal, TimeMs = applied.TimeMs };
    }

    private static (Dictionary<string, string> Records, HashSet<LostWrite> Journal) ReadSystem(PartitionStore store)
    {
        var records = new Dictionary<string, string>();
        var journal = new HashSet<LostWrite>();
        using var view = store.PinSystem();
        var all = view.Scan(Records.Key(""), Records.Key(""), includeOverlay: false);
        while (all.MoveNext())
        {
            if (all.Info.ExpiresAtMs != 0 && all.Info.IsDead(store.Applied.TimeMs)) continue;
            records.Add(Convert.ToHexString(all.Key), $"{all.Info} {XxHash3.HashToUInt64(all.Value):x16}");
            if (all.Key[0] == 'c') journal.Add(LostWrite.Of(Conflict.Decode(all.Value)));
        }

        return (records, journal);
    }
}
