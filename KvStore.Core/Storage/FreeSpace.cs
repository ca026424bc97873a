using KvStore.Core.Io;

namespace KvStore.Core.Storage;

/// <summary>
/// Checks the free space of the disk once a second. Below the reserve, writes are refused. They resume when there is a quarter more than the reserve, so that
/// the state does not flap, and enough for a refused flush that waits. The ballast is the last resort, when even the reserve is used up.
/// </summary>
internal sealed class FreeSpace : IWorkItem, IDisposable
{
    private const long IntervalNs = 1_000_000_000;

    /// <summary>The interval near the reserve, because a fast disk can fill all of it in a second.</summary>
    private const long ShortIntervalNs = 100_000_000;

    /// <summary>
    /// After this many checks in a row, a smaller margin ends the shortage. Otherwise a disk that has never had the larger
    /// one would stay full for ever, once a compaction has used a part of the reserve for a moment.
    /// </summary>
    private const int SteadyChecks = 20;

    private readonly IFileSystem _fs;
    private readonly string _directory;
    private readonly long _reserve;
    private readonly Ballast _ballast;
    private readonly IScheduler _scheduler;
    private readonly Func<long> _awaitedBytes;
    private readonly Action _onLooked;
    private readonly Action<DiskException> _onFailed;
    private readonly Lock _lock = new();
    private IDisposable? _timer;
    private bool _isClosed;
    private long _freeBytes;
    private int _steadyChecks;
    private volatile bool _isShort;

    /// <param name="awaitedBytes">How much space a refused caller waits for. 0 if none waits. With less, the caller would only be refused again.</param>
    public FreeSpace(
        IFileSystem fs, string directory, long reserve, Ballast ballast, IScheduler scheduler, Func<long> awaitedBytes, Action onLooked,
        Action<DiskException> onFailed)
    {
        _fs = fs;
        _directory = directory;
        _reserve = reserve;
        _ballast = ballast;
        _scheduler = scheduler;
        _awaitedBytes = awaitedBytes;
        _onLooked = onLooked;
        _onFailed = onFailed;
        _freeBytes = fs.FreeBytes(directory);
        _isShort = _freeBytes < reserve;
        if (!_isShort) ballast.Restore(reserve);
        _timer = scheduler.PostAfter(IntervalNs, this);
    }

    /// <summary>Whether writes must be refused.</summary>
    public bool IsShort => _isShort;

    /// <summary>The free space at the last check.</summary>
    public long Bytes => Volatile.Read(ref _freeBytes);

    /// <summary>How much space must become free before writes are accepted again.</summary>
    public long MissingBytes => _isShort ? Math.Max(0, WantedBytes - Bytes) : 0;

    private long WantedBytes => Math.Max(_reserve + (_reserve / 4), _awaitedBytes());

    /// <summary>Counts new files as taken until the next check.</summary>
    public void OnTaken(long bytes) => Volatile.Write(ref _freeBytes, Math.Max(0, Bytes - bytes));

    /// <summary>The free space now.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public long Ask()
    {
        var free = _fs.FreeBytes(_directory);
        Volatile.Write(ref _freeBytes, free);
        return free;
    }

    /// <summary>
    /// The disk refused a write, even if the last check found enough space. True if the ballast was deleted, so that another attempt makes sense.
    /// </summary>
    public bool OnRefused()
    {
        lock (_lock) _isShort = true;
        try
        {
            return _ballast.Release();
        }
        catch (DiskException e)
        {
            _onFailed(e);
            return false;
        }
    }

    public void Execute()
    {
        try
        {
            Look();
        }
        catch (DiskException e)
        {
            _onFailed(e);
            return;
        }

        lock (_lock)
        {
            if (!_isClosed) _timer = _scheduler.PostAfter(!_isShort && Bytes < 4 * _reserve ? ShortIntervalNs : IntervalNs, this);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isClosed = true;
            _timer?.Dispose();
            _timer = null;
        }
    }

    private void Look()
    {
        var free = Ask();
        if (free < _reserve) _isShort = true;
        if (!_isShort) return;
        if (TryEndShortage(free)) _ballast.Restore(_reserve);

        // This also runs if space has just become short, because a caller that was refused in this moment waits for it.
        _onLooked();
    }

    /// <summary>
    /// A refused caller first sets what it waits for, and then reports the refusal. So either this method sees the value, or the state becomes short
    /// again afterwards.
    /// </summary>
    private bool TryEndShortage(long free)
    {
        lock (_lock)
        {
            _steadyChecks = free >= Math.Max(_reserve + (_reserve / 16), _awaitedBytes()) ? _steadyChecks + 1 : 0;
            if (free < WantedBytes && _steadyChecks < SteadyChecks) return false;
            _steadyChecks = 0;
            _isShort = false;
            return true;
        }
    }
}
