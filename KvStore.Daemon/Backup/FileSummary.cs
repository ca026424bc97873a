using KvStore.Core.SnapshotFiles;

namespace KvStore.Daemon.Backup;

/// <summary>
/// What the head and the end of a file of a chain say. If they cannot be read, it has the time in the name.
/// </summary>
/// <param name="BeganMs">When its save began, since the Unix epoch.</param>
/// <param name="TimeMs">The time of the restore point.</param>
internal sealed record FileSummary(long BeganMs, long TimeMs)
{
    public UInt128? Id { get; private init; }

    public UInt128? Cluster { get; private init; }

    /// <summary>The id of the previous file, if this is an increment.</summary>
    public UInt128? Previous { get; private init; }

    public bool IsInconsistent { get; private init; }

    /// <summary>Why the file cannot be used, or null.</summary>
    public Exception? Failure { get; init; }

    /// <summary>Verifies the records only if the file has a <see cref="CorruptionMark"/>.</summary>
    public static FileSummary Of(ChainFile file) =>
        Read(file, CorruptionMark.IsOn(file.Path) ? SnapshotBlockReader.AllBytes : default);

    /// <inheritdoc cref="ChainFile.Read" path="/param"/>
    public static FileSummary Read(ChainFile file, (long From, long To) verified)
    {
        try
        {
            var reader = ChainFile.Read(file.Path, verified);
            return new FileSummary((long)reader.Head.BeganAtMs, reader.End!.TimeMs)
            {
                Id = reader.Head.Id,
                Cluster = reader.Head.ClusterId,
                Previous = reader.Previous,
                IsInconsistent = !reader.End.IsConsistent,
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return new FileSummary(file.TimeMs, file.TimeMs) { Failure = e };
        }
    }
}
