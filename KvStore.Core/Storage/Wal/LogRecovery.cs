using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>Opens a log: scan, replay, new segment, threads.</summary>
internal sealed class LogRecovery
{
    private readonly IFileSystem _fileSystem;
    private readonly string _directory;
    private readonly WalOptions _options;
    private readonly WalIdentity _identity;
    private readonly Prng _random;
    private readonly SegmentScanner _scanner = new();
    private readonly LogScan _scan;
    private readonly SegmentSet _segments = new();
    private readonly DurableGroupStates _groups = new();
    private int _skipped;

    public LogRecovery(IFileSystem fileSystem, string directory, WalOptions options, WalIdentity identity, Prng random)
    {
        (_fileSystem, _directory, _options, _identity, _random) = (fileSystem, directory, options, identity, random);
        _scan = new LogScan(directory, identity, _scanner);
        if (options.SegmentBytes % WalFormat.PageBytes != 0 || options.SegmentBytes is < 4 * WalFormat.PageBytes or > WalFormat.MaxSegmentBytes)
            throw new ArgumentException($"{options.SegmentBytes} is not a size for segments", nameof(options));
    }

    public WalRecovery Open(IClock clock, IScheduler scheduler, IWalListener listener, IWalReplay target, Func<PartitionId, LogIndex>? applied)
    {
        try
        {
            _fileSystem.CreateDirectory(_directory);
            _scan.Run(_fileSystem, LogFiles.List(_fileSystem, _directory), FileOpenMode.ReadWrite);
            if (_scan.Corruption is null && applied is not null) Skip(applied);
            var replay = new LogReplay(_scan, _scanner, target, _groups, _segments, _options.RetentionBytes);
            var tail = _scan.Corruption is null ? replay.ReplayDurable() : [];
            if (_scan.Corruption is not null)
            {
                CloseFiles();
                return new WalRecovery(null, Report(replay));
            }

            var opening = new LogOpening(_fileSystem, _directory, _options, _identity) { Salt = _random.NextUInt64(), Scan = _scan, Segments = _segments };
            opening.Run(_groups, replay, tail);
            var log = Start(opening, clock, scheduler, listener);
            return new WalRecovery(log, Report(replay)) { History = _skipped > 0 ? new RetainedWal(_scan, _skipped, _segments, log.RecycleThrough) : null };
        }
        catch
        {
            CloseFiles();
            throw;
        }
    }

    private void Skip(Func<PartitionId, LogIndex> applied)
    {
        _skipped = SkippedSegments.Count(_scan.Segments, applied);
        foreach (var segment in SkippedSegments.Describe(_scan.Segments, _skipped)) _segments.Add(segment);
    }

    private WriteAheadLog Start(LogOpening opening, IClock clock, IScheduler scheduler, IWalListener listener)
    {
        var last = new Lsn(_scan.Next.Value - 1);
        var queue = new SubmissionQueue(_options, clock);
        queue.Start(opening.Number, _segments.Newest.Bytes, opening.NextOffset, last, _groups.States());
        LogWriter? writer = null;
        var supply = new SegmentSupply(_fileSystem, _directory, _options.SegmentBytes, clock, scheduler, () => writer!.LacksSpace,
            () => writer!.RequestRecycling(), e => writer!.Fail(e));
        if (_fileSystem.FileExists(Path.Combine(_directory, WalFormat.SpareName))) supply.AdoptSpare();
        var segmentWriter =
            new SegmentWriter(_fileSystem, _directory, _identity, _random, _segments, supply, _groups, last) { End = opening.NextOffset, Salt = opening.Salt };
        var retention = new Retention();
        writer = new LogWriter(_options, clock, scheduler, listener, queue, _segments, segmentWriter, _groups, retention,
            last)
        { Retire = supply.Retire, IsStarved = () => supply.IsStarved };
        supply.Replenish();
        return new WriteAheadLog(queue, _segments, supply, retention, writer);
    }

    private WalRecoveryReport Report(LogReplay replay) => new()
    {
        SegmentsRead = _scan.Segments.Count - _skipped,
        BytesRead = _scanner.BytesRead,
        RecordsRead = replay.Records,
        FirstLsn = _scan.Segments.Count > 0 ? _scan.Segments[0].Header.FirstLsn : new Lsn(1),
        LastLsn = new Lsn(_scan.Next.Value - 1),
        TornBytes = _scan.TornBytes,
        Corruption = _scan.Corruption,
    };

    private void CloseFiles()
    {
        _segments.Close();
        foreach (var segment in _scan.Segments) segment.File.Dispose();
    }
}
