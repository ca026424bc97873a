using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>The error for a restore point of which a file is missing, corrupt or incomplete.</summary>
internal static class BrokenChain
{
    /// <param name="usableMs">The last restore point that works, or null if none is known.</param>
    public static KvException Error(string problem, long? usableMs) => Error(problem, usableMs is { } timeMs
        ? $"Copy the file again, or use the last usable restore point: --at {DocumentWriter.MomentText(timeMs)}"
        : "Copy the file again, or choose an earlier restore point from 'kvctl snapshot list'");

    /// <summary>
    /// Verifies the chains of the same cluster, newest first, until one has a restore point up to the broken one.
    /// </summary>
    public static KvException Error(
        string problem, SnapshotChain chain, ChainFile point, CancellationToken cancellation)
    {
        var cluster = SnapshotDirectory.ClusterOf(chain.SnapshotPath, warn: _ => { });
        var usable = Enumerable.Reverse(SnapshotPath.ChainsIn(Path.GetDirectoryName(chain.SnapshotPath)!))
            .Where(other => other.BeganMs <= chain.BeganMs)
            .Select(other => other.Inspect(Verify).Points.FindLast(file => file.TimeMs <= point.TimeMs))
            .FirstOrDefault(file => file is not null && file.Cluster == (cluster ?? file.Cluster));
        return usable is null
            ? Error(problem, "Copy the file again: the directory has no earlier restore point that is usable")
            : Error(problem, usable.TimeMs);

        FileSummary Verify(ChainFile file)
        {
            cancellation.ThrowIfCancellationRequested();
            return FileSummary.Read(file, SnapshotBlockReader.AllBytes);
        }
    }

    private static KvException Error(string problem, string remedy) => new(KvError.BadFile, problem)
    {
        Advice = $"nothing was changed. {remedy}. If the cluster is intact, save a snapshot now",
    };
}
