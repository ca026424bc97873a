using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Why no undo could revert a command.</summary>
/// <param name="Remedy">How the user can still get the old values back afterwards, or get an undo.</param>
internal sealed record UndoLack(string Cause, string Remedy)
{
    private const string InParts = "Run it for fewer keys at a time";
    private const string Upgrade = "Upgrade all nodes and run 'sudo kvctl cluster finalize-upgrade'";

    /// <summary>About what a key and its changes take in a history, beside the key and the values.</summary>
    private const int KeyBytes = 400;

    public static UndoLack TooManyKeys { get; } =
        new($"it writes more than {HumanText.Count(ChangeStamp.MaxKeys)} keys", InParts) { Floods = true };

    /// <summary>Whether the command would push the changes of other commands out of the history.</summary>
    public bool Floods { get; init; }

    /// <summary>Whether the history still has most of the command, for `undo --skip-incomplete`.</summary>
    public bool IsPartial { get; init; }

    /// <summary>Returns null if the history keeps the whole command.</summary>
    /// <param name="history">The policies and their room. Null if they are unknown.</param>
    public static UndoLack? Of(
        IReadOnlyCollection<KeyWrite> writes, TopologyReply topology, KeyHistoryReply? history)
    {
        if (writes.Count > ChangeStamp.MaxKeys) return TooManyKeys;
        if (history is null)
        {
            return new("the cluster has not said what its history keeps", "Repeat it when the cluster is healthy")
            {
                IsPartial = true,
            };
        }

        if (writes.FirstOrDefault(write => history.Policies.Find(write.Key.Span) is null).Key is { IsEmpty: false } key)
            return new($"no history is kept for {Obstacle.Quoted(key)}", "Run 'sudo kvctl history enable --manual'");
        return OfSizes(writes, topology, history);
    }

    /// <summary>
    /// A command may take half of the room, because a trim goes below the limit, and others write, too.
    /// </summary>
    private static UndoLack? OfSizes(
        IReadOnlyCollection<KeyWrite> writes, TopologyReply topology, KeyHistoryReply history)
    {
        var large = writes.Where(write => write.OldBytes > RecordedChange.MaxValueBytes).ToList();
        if (large is [var first, ..] && topology.Level.Number < FeatureLevel.LargeValues)
        {
            var cause = $"the value of {Obstacle.Quoted(first.Key)} is above {RecordedChange.MaxValueBytes >> 10} KiB, "
                + $"which a history keeps only from feature level {FeatureLevel.LargeValues}";
            return new(cause, Upgrade) { IsPartial = true };
        }

        var ofPartitions = writes.AggregateBy(
            write => KeyPartition.Of(write.Key.Span, topology.PartitionCount), 0L,
            (sum, write) => sum + KeyBytes + write.Key.Length + Listed(write.OldBytes ?? 0) + Listed(write.NewBytes))
            .Select(partition => partition.Value).DefaultIfEmpty().ToList();
        var bytes = ofPartitions.Sum() + large.Sum(write => (long)write.OldBytes!);
        var fits = ofPartitions.Sum() <= history.Room.Bytes / 2
            && ofPartitions.Max() <= (history.Room.Bytes - history.OthersBytes) / 2
            && (large.Count == 0 || bytes <= history.LargeBytes);
        return fits ? null : new($"the history has no room for its {HumanText.Bytes((ulong)bytes)}", InParts)
        {
            Floods = true,
        };

        static int Listed(int valueBytes) => valueBytes <= RecordedChange.MaxValueBytes ? valueBytes : 0;
    }
}
