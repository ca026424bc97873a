using KvStore.Core.Io;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Keeps one segment file ready, on its own thread. The file has zeros, or the content of a recycled segment, because a sync takes half as long if
/// the file was written before. It also removes retired segments, oldest first. Each removal is durable before the next one, so that the log never
/// has a gap.
/// </summary>
/// <remarks>
/// Filling leaves the disk to others most of the time. So a log that grows fast, with large values, uses up segments faster than they are filled. It
/// then continues in merely allocated ones, where the sync of a large value hardly costs more. It leaves such a segment when its batches
/// are small again (<see cref="SegmentWriter.TryLeaveUnfilled"/>).
/// </remarks>
internal sealed class SegmentSupply(
    IFileSystem fileSystem, string directory, int segmentBytes, IClock clock, IScheduler scheduler, Func<bool> lacksSpace, Action onStarved,
    Action<Exception> onFailed)
    : IWorkItem, IDisposable
{
    public const int StepBytes = 1 << 20;

    /// <summary>A sync commits the journal, which delays the log. But some file systems write nothing before it.</summary>
    private const int BytesPerSync = 8 * StepBytes;

    /// <summary>The pause after a step of filling, as a multiple of the time that it took: on a busy disk the steps become rare.</summary>
    private const int PausePerStep = 4;

    /// <summary>A step that has met a stall must not delay the next one for minutes.</summary>
    private const long MaxPauseNs = 1_000_000_000;

    private const long LookForSpaceNs = 1_000_000_000;
    private static readonly byte[] Zeros = new byte[StepBytes];
    private readonly Lock _lock = new();
    private readonly Queue<Segment> _retired = new();
    private readonly ILane _lane = scheduler.CreateLane("wal-supply", inBackground: true);
    private bool _spareReady;
    private int _spareFilledBytes;
    private bool _isStarved;
    private bool _isPausing;
    private bool _posted;
    private bool _disposed;

    /// <summary>The next spare, filled up to <see cref="_filled"/>. The lane's alone.</summary>
    private IFile? _filling;
    private int _filled;
    private IDisposable? _pause;

    /// <summary>The disk failed. If the next segment were removed, and this one is still there, the log would have a gap. The lane's alone.</summary>
    private bool _hasFailed;

    private string SparePath => Path.Combine(directory, WalFormat.SpareName);

    private string FillingPath => Path.Combine(directory, WalFormat.FillingName);

    /// <summary>Bytes of segments that wait to be used.</summary>
    public long ReadyBytes
    {
        get
        {
            lock (_lock) return _spareReady ? segmentBytes : 0;
        }
    }

    /// <summary>
    /// The disk has no space for a spare, and no segment has been retired since this was found. The log should retire one, which then becomes the
    /// spare.
    /// </summary>
    public bool IsStarved
    {
        get
        {
            lock (_lock) return _isStarved;
        }
    }

    /// <summary>Whether the log's syncs are slow for lack of a spare. Filling then makes no pauses. Any thread.</summary>
    public bool IsAwaited { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Tells the supply that a spare from an earlier run exists.</summary>
    public void AdoptSpare() => SetReady(segmentBytes);

    /// <summary>Returns the path of a file of exactly <paramref name="bytes"/>. It now belongs to the caller. Its content is arbitrary.</summary>
    /// <param name="filledBytes">See <see cref="Segment.FilledBytes"/>.</param>
    /// <exception cref="DiskException">No spare was ready, and there is no space for a new file.</exception>
    public string Take(int bytes, out int filledBytes)
    {
        filledBytes = 0;
        var path = Path.Combine(directory, WalFormat.RollingName);
        if (bytes == segmentBytes && ReadyBytes > 0)
        {
            // The file gets another name before it stops counting as ready, because the other thread may create the next spare at any moment.
            fileSystem.Rename(SparePath, path);
            lock (_lock) (_spareReady, filledBytes) = (false, _spareFilledBytes);
            return path;
        }

        if (fileSystem.FileExists(path)) fileSystem.Delete(path);
        using var file = fileSystem.Open(path, FileOpenMode.CreateNew);
        file.Allocate(bytes);
        return path;
    }

    /// <summary>Makes a spare in the background, unless there is one. Call this when the file that was taken has its own name.</summary>
    public void Replenish() => Wake(null);

    /// <summary>Removes a segment that has left the log, in the background.</summary>
    public void Retire(Segment segment) => Wake(segment);

    public void Execute()
    {
        if (_hasFailed) return;
        try
        {
            bool mayFill;
            lock (_lock) (_posted, mayFill) = (false, !_isPausing);
            while (TryTakeRetired(out var segment))
            {
                Remove(segment);
                mayFill = true;
            }

            if (ReadyBytes > 0) StopFilling();
            else if (mayFill) FillOn();
        }
        catch (IOException e)
        {
            _hasFailed = true;
            onFailed(e);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            if (_disposed) return;
            _disposed = true;
        }

        _lane.Dispose();
        _pause?.Dispose();
        _filling?.Dispose();
        while (TryTakeRetired(out var segment)) segment.Dispose();
    }

    /// <summary>Fills the next part of a file with zeros, and returns where it ends. The last part syncs the file.</summary>
    /// <param name="sliceBytes">The most that is in flight at a time.</param>
    public static int FillWithZeros(IFile file, int from, int sliceBytes)
    {
        var length = file.Length;
        var end = (int)Math.Min(from + StepBytes, length);
        for (var at = from; at < end;)
        {
            var bytes = Math.Min(sliceBytes, end - at);
            file.Write(at, Zeros.AsSpan(0, bytes));
            at += bytes;
            if (at == length || at % BytesPerSync == 0) file.DataSync();
            else file.WriteBack(at);
        }

        return end;
    }

    private void Wake(Segment? retired)
    {
        lock (_lock)
        {
            if (retired is not null)
            {
                _retired.Enqueue(retired);
                _isStarved = false;
            }

            if (_posted || _disposed) return;
            _posted = true;
        }

        _lane.Post(this);
    }

    private bool TryTakeRetired(out Segment segment)
    {
        lock (_lock) return _retired.TryDequeue(out segment!);
    }

    private void Remove(Segment segment)
    {
        var reuse = segment.Bytes == segmentBytes && ReadyBytes == 0;
        segment.Dispose();
        if (reuse) fileSystem.Rename(segment.File.Path, SparePath);
        else fileSystem.Delete(segment.File.Path);
        fileSystem.SyncDirectory(directory);
        if (reuse) SetReady(segment.FilledBytes);
    }

    /// <summary>
    /// Takes one step towards the next spare. Without a spare on a full disk the writer makes the next segment itself, and fails if there is still no
    /// space; the node refuses writes before it comes to that (<see cref="WriteAheadLog.ReservedBytes"/>).
    /// </summary>
    private void FillOn()
    {
        var startNs = clock.BootTimeNs;
        if (!TryFill())
        {
            StopFilling();
            lock (_lock) _isStarved = true;
            onStarved();
            Pause(LookForSpaceNs);
        }
        else if (_filled < segmentBytes) Pause(IsAwaited ? 0 : Math.Min(MaxPauseNs, PausePerStep * (clock.BootTimeNs - startNs)));
        else
        {
            _filling!.Dispose();
            _filling = null;
            fileSystem.Rename(FillingPath, SparePath);
            fileSystem.SyncDirectory(directory);
            SetReady(segmentBytes);
        }
    }

    /// <summary>False if there is no space.</summary>
    private bool TryFill()
    {
        try
        {
            // The remaining space belongs to flushes, because segments come free only after them. Even an attempt that fails would take some of it for a
            // moment.
            if (lacksSpace()) return false;
            if (_filling is null)
            {
                if (fileSystem.FileExists(FillingPath)) fileSystem.Delete(FillingPath);
                if (fileSystem.FreeBytes(directory) < segmentBytes) return false;
                _filling = fileSystem.Open(FillingPath, FileOpenMode.CreateNew);
                _filling.Allocate(segmentBytes);
                _filled = 0;
            }

            _filled = FillWithZeros(_filling, _filled, BackgroundWrites.MinSliceBytes);
            return true;
        }
        catch (DiskException e) when (e.IsDiskFull)
        {
            return false;
        }
    }

    /// <summary>A retired segment became the spare, or there is no space.</summary>
    private void StopFilling()
    {
        if (_filling is null) return;
        _filling.Dispose();
        _filling = null;
        fileSystem.Delete(FillingPath);
    }

    private void Pause(long ns)
    {
        _pause?.Dispose();
        lock (_lock) _isPausing = true;
        _pause = scheduler.PostAfter(ns, new WorkItem(EndPause));
    }

    private void EndPause()
    {
        lock (_lock) _isPausing = false;
        Wake(null);
    }

    private void SetReady(int filledBytes)
    {
        lock (_lock) (_spareReady, _isStarved, _spareFilledBytes) = (true, false, filledBytes);
    }
}
