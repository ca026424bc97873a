using KvStore.Daemon.Reporting;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>Says whether a restore point is of one moment, in all documents about it.</summary>
internal static class SnapshotConsistency
{
    public static Field[] Fields =>
    [
        new("consistent", Shape.Flag, "whether all partitions were saved as of one moment"),
        new("as_of", Shape.Moment.OrNull(), "that moment; null if there is none"),
    ];

    public static DocumentWriter Consistency(this DocumentWriter document, SnapshotEnd end) =>
        document.Flag("consistent", end.IsConsistent).Moment("as_of", end.IsConsistent ? end.TimeMs : null);

    public static string Text(SnapshotEnd end) => end.IsConsistent
        ? $"Consistent as of {DocumentWriter.MomentText(end.TimeMs)}."
        : "Not consistent: the partitions were saved at different moments.";
}
