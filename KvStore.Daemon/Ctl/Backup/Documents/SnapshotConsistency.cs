using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>Says whether a restore point is of one moment, in all documents about it.</summary>
internal static class SnapshotConsistency
{
    public static readonly Fields<SnapshotEnd> Fields = new Fields<SnapshotEnd>()
        .Add("consistent", Shape.Flag, end => end.IsConsistent, "whether all partitions were saved as of one moment")
        .Add("as_of", Shape.Moment.OrNull(), end => end.IsConsistent ? end.TimeMs : null,
            "that moment");

    public static string Text(SnapshotEnd end) => end.IsConsistent
        ? $"Consistent as of {DocumentWriter.MomentText(end.TimeMs)}."
        : "Not consistent: the partitions were saved at different moments.";
}
