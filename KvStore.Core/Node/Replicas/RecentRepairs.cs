using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The corrupt tables that this node has found, and the replicas that it has replaced, for `kvctl repair`. A restart forgets them. Any thread.
/// </summary>
internal sealed class RecentRepairs
{
    /// <summary>A failing disk may have any number of corrupt files. The log names those beyond this limit.</summary>
    private const int MaxFiles = 100;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _filesNs = [];
    private readonly Dictionary<PartitionId, (RepairEventKind Kind, long AtNs)> _replicas = [];

    public void NoteCorruptFile(string path, long nowNs)
    {
        lock (_gate)
        {
            _filesNs[path] = nowNs;
            if (_filesNs.Count > MaxFiles) _filesNs.Remove(_filesNs.MinBy(file => file.Value).Key);
        }
    }

    public void NoteReplaced(PartitionId partition, RepairEventKind kind, long nowNs)
    {
        lock (_gate) _replicas[partition] = (kind, nowNs);
    }

    /// <summary>The newest event of each file and each partition, if it is recent enough.</summary>
    public IReadOnlyList<RepairEvent> Within(long withinNs, long nowNs)
    {
        lock (_gate)
        {
            return
            [
                .. _filesNs.Where(file => nowNs - file.Value <= withinNs)
                    .Select(file => new RepairEvent(RepairEventKind.CorruptFile, 0, file.Key, AgeMs(file.Value))),
                .. _replicas.Where(replica => nowNs - replica.Value.AtNs <= withinNs)
                    .Select(replica => new RepairEvent(replica.Value.Kind, replica.Key.Value, "", AgeMs(replica.Value.AtNs))),
            ];
        }

        ulong AgeMs(long atNs) => (ulong)Math.Max(0, nowNs - atNs) / 1_000_000;
    }
}
