using System.Globalization;
using System.Text;

namespace KvStore.Daemon.Backup;

/// <summary>
/// The newest restore point of another host. A host that no longer saves notes it beside its own chains, so that a
/// restore knows of it even if the cluster is lost. The file `.auto.CLUSTER` has one line: the time, and the member.
/// </summary>
/// <param name="TimeMs">Since the Unix epoch.</param>
internal sealed record LaterBackup(long TimeMs, string Member)
{
    /// <summary>Returns null if there is no such note.</summary>
    public static LaterBackup? Read(string directory, UInt128 clusterId) =>
        PathOf(directory, clusterId) is var path && File.Exists(path)
        && File.ReadLines(path).FirstOrDefault()?.Split(' ') is [var time, var member]
        && long.TryParse(time, CultureInfo.InvariantCulture, out var timeMs)
            ? new LaterBackup(timeMs, member)
            : null;

    /// <exception cref="IOException">The disk refuses it.</exception>
    public void Write(string directory, UInt128 clusterId) =>
        SaverMark.Overwrite(PathOf(directory, clusterId), Encoding.UTF8.GetBytes($"{TimeMs} {Member}\n"));

    private static string PathOf(string directory, UInt128 clusterId) =>
        Path.Combine(directory, $"{SaverMark.FileName}.{clusterId:x32}");
}
