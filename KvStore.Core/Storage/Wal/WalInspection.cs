using System.Buffers;
using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>Reads a whole log that no node has open, in the same way as recovery. Changes nothing.</summary>
internal static class WalInspection
{
    /// <summary>Describes the directory. Corruption is part of the report. In this case, the groups are those before the first corruption.</summary>
    /// <exception cref="WalRefusedException">Of a newer format, or segments of several nodes.</exception>
    public static WalReport Inspect(IFileSystem fs, string directory)
    {
        ArgumentNullException.ThrowIfNull(fs);
        var groups = new DurableGroupStates();
        var entries = new EntryBounds();
        return Run(fs, directory, "", entries, groups, (identity, numbers, scan, replay) => new WalReport(
            identity,
            [.. scan.Segments.Select(segment => new SegmentReport(segment.Header.Number, segment.Header.FirstLsn, segment.File.Length, segment.End))],
            [.. groups.States().Select(group => new GroupReport(
                group.Partition, group.HardState.Term, group.HardState.Vote, group.HardState.Commit, entries.FirstOf(group.Partition, group.LastIndex),
                group.LastIndex))],
            replay.Records, new Lsn(scan.Next.Value - 1), scan.TornBytes,
            scan.Corruption is { } corruption ? new CorruptionSurvey(fs, directory, identity).Run(numbers, corruption) : [])) ?? WalReport.Empty;
    }

    /// <summary>Replays what can be read of the log, up to the first corruption. Returns whose log it is, and that corruption.</summary>
    /// <param name="prefix">In front of the names of the files: those of a previous member's WAL were set aside.</param>
    /// <exception cref="WalRefusedException">Of a newer format, or segments of several nodes.</exception>
    internal static (WalIdentity Owner, WalCorruption? Corruption) Replay(IFileSystem fs, string directory, IWalReplay target, string prefix = "") =>
        Run(fs, directory, prefix, target, new DurableGroupStates(), static (identity, _, scan, _) => (identity, scan.Corruption));

    /// <summary>Replays all intact batches of a log in which <see cref="Replay"/> has found corruption (<see cref="LogSalvage"/>).</summary>
    /// <exception cref="WalRefusedException">A newer release wrote a record.</exception>
    internal static void Salvage(IFileSystem fs, string directory, string prefix, WalIdentity owner, WalCorruption found, Func<IWalReplay> begin) =>
        new CorruptionSurvey(fs, directory, owner, prefix, new LogSalvage(begin)).Run(LogFiles.List(fs, directory, prefix), found);

    /// <summary>Appends the data of a single record that a replay has delivered.</summary>
    /// <exception cref="CorruptionException">It cannot be read any more. Nothing was appended.</exception>
    internal static void Read(IFileSystem fs, string directory, string prefix, WalAddress address, in SoughtRecord sought, IBufferWriter<byte> destination)
    {
        using var file = fs.Open(Path.Combine(directory, prefix + WalFormat.SegmentName(address.Segment)), FileOpenMode.Read);
        EntryReader.Read(file, address.Offset, sought, destination);
    }

    /// <summary>Replays the log, and describes it while its files are open. Default if there is none.</summary>
    private static T? Run<T>(
        IFileSystem fs, string directory, string prefix, IWalReplay target, DurableGroupStates groups,
        Func<WalIdentity, List<ulong>, LogScan, LogReplay, T> describe)
    {
        var numbers = LogFiles.List(fs, directory, prefix);
        if (numbers.Count == 0) return default;
        var identity = IdentityOf(fs, directory, numbers, prefix);
        var scanner = new SegmentScanner();
        var scan = new LogScan(directory, identity, scanner, prefix);
        try
        {
            scan.Run(fs, numbers, FileOpenMode.Read);
            var replay = new LogReplay(scan, scanner, target, groups, new SegmentSet());
            foreach (var (offset, _) in replay.ReplayDurable()) ReplayTail(scan.Segments[^1], offset, scanner, replay);
            return describe(identity, numbers, scan, replay);
        }
        finally
        {
            foreach (var segment in scan.Segments) segment.File.Dispose();
        }
    }

    /// <summary>The oldest segment says whose log it is. If its header is corrupt, the next one does.</summary>
    private static WalIdentity IdentityOf(IFileSystem fs, string directory, List<ulong> numbers, string prefix)
    {
        var scanner = new SegmentScanner();
        foreach (var number in numbers)
        {
            using var file = fs.Open(Path.Combine(directory, prefix + WalFormat.SegmentName(number)), FileOpenMode.Read);
            scanner.Open(file);
            if (SegmentHeader.TryRead(scanner.Start(), out var header)) return header.Identity;
        }

        return default;
    }

    /// <summary>The batch is whole, but the log does not say that it was durable. Recovery keeps it.</summary>
    private static void ReplayTail(ScannedSegment segment, int offset, SegmentScanner scanner, LogReplay replay)
    {
        scanner.Open(segment.File);
        if (scanner.TryReadBatch(segment.Header, offset, out var header, out var batch)) replay.Replay(batch, header, segment.Header.Number, offset);
    }

    /// <summary>The first entry of each group that the log still holds.</summary>
    private sealed class EntryBounds : IWalReplay
    {
        private readonly Dictionary<PartitionId, LogIndex> _first = [];

        public LogIndex FirstOf(PartitionId partition, LogIndex last) =>
            _first.TryGetValue(partition, out var first) && first <= last ? first : LogIndex.Zero;

        public void OnEntry(PartitionId partition, Term term, LogIndex index, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload)
        {
            if (!_first.TryGetValue(partition, out var first) || index < first) _first[partition] = index;
        }

        public void OnAppliedSnapshot(PartitionId partition, Lsn lsn, LogIndex index, Term term) => _first.Remove(partition);

        public void OnHardState(PartitionId partition, Lsn lsn, HardStateRecord state)
        {
        }

        public void OnTruncate(PartitionId partition, Lsn lsn, LogIndex from)
        {
        }

        public void OnRecord(WalRecordType type, PartitionId partition, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload)
        {
        }
    }
}

/// <summary>A log, read without opening it.</summary>
/// <param name="Identity">Whose log it is, according to the oldest readable header.</param>
/// <param name="TornBytes">The unsynced tail of a crash. This is normal, and the next start cuts it off.</param>
/// <param name="Problems">All corruption, in the order of the log. A node starts only if there is none.</param>
internal sealed record WalReport(
    WalIdentity Identity, IReadOnlyList<SegmentReport> Segments, IReadOnlyList<GroupReport> Groups, long Records, Lsn LastLsn, long TornBytes,
    IReadOnlyList<StorageProblem> Problems)
{
    public static readonly WalReport Empty = new(default, [], [], 0, Lsn.Zero, 0, []);
}

/// <summary>A segment file.</summary>
/// <param name="UsedBytes">Where its last whole batch ends.</param>
internal sealed record SegmentReport(ulong Number, Lsn FirstLsn, long Bytes, long UsedBytes);

/// <summary>What the log says about a Raft group.</summary>
/// <param name="Vote">The replica that got the vote in the term, 0 for none.</param>
/// <param name="First">The first entry that the log holds, 0 for none.</param>
internal sealed record GroupReport(PartitionId Id, Term Term, ulong Vote, LogIndex Commit, LogIndex First, LogIndex Last);
