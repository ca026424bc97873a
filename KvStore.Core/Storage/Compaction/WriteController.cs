using KvStore.Core.Io;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Slows writes to the speed of flush and compaction before memory or level 0 is full. Many short pauses replace one long one. Any thread.
/// </summary>
/// <remarks>
/// During a flush, the remaining memory is spread over the time that the flush still needs. Level 0 is a queue in front of compaction. The longer it
/// is, the slower writes become, compared to the rate at which level 0 was emptied lately. This rate includes the time for deeper levels. So both
/// speeds become equal.
/// </remarks>
internal sealed class WriteController(IClock clock, StorageOptions options)
{
    private const double NsPerSecond = 1e9;
    private const double FirstRate = 64 << 20;
    private const double MinRate = 1 << 20;
    private const long LongestPauseNs = 1_000_000_000;

    /// <summary>A large value at a low rate.</summary>
    private const long LongestPauseForOneNs = 100_000_000;

    private const long LongestPauseForOthersNs = 250_000_000;

    // A late flush is expected to need this part of the time that it has taken so far.
    private const double LateShare = 0.5;

    /// <summary>A flush that is not urgent pauses this many times as long as it works.</summary>
    private const int PausePerStep = 3;

    /// <summary>A history keeps the old and the new value beside the record.</summary>
    private const double MaxExpansion = 3;

    /// <summary>A rate limit reaches the peers a second late. For a shorter flush, that would cost much throughput.</summary>
    private const long LongFlushNs = 5_000_000_000;

    private readonly Lock _lock = new();
    private readonly int _slowTables = 3 * options.Level0CompactionTables;
    private readonly int _fullTables = 5 * options.Level0CompactionTables;
    private readonly int _stallTables = 10 * options.Level0CompactionTables;
    private double _flushedPerSecond = FirstRate;
    private double _drainedPerSecond = FirstRate;
    private long _flushBeganNs;
    private long _flushNeedsNs;
    private long _flushPausedNs;
    private long _stepBeganNs;
    private long _drainBeganNs;
    private int _level0Tables;
    private long _paidAtNs;
    private long _unflushedLogBytes;
    private double _expansion = 1;

    /// <summary>The bytes that the memtables took for each logged byte, as of the last large flush.</summary>
    public double Expansion => Volatile.Read(ref _expansion);

    /// <summary>What the senders of writes must do, if space is not considered.</summary>
    /// <param name="memTableBytes">In active and frozen memtables.</param>
    public WritePressure Pressure(long memTableBytes, int level0Tables)
    {
        if (memTableBytes >= 2 * options.MemTableBytes || level0Tables >= _stallTables) return WritePressure.Stall;
        return IsMemoryShort(memTableBytes) || level0Tables >= _slowTables ? WritePressure.SlowDown : WritePressure.None;
    }

    /// <summary>Announces a write. False if the caller should refuse it, because too many already wait.</summary>
    /// <param name="pauseNs">For how many nanoseconds the write should wait. A write stall takes longer, for an unknown time.</param>
    public bool TryPace(long bytes, long memTableBytes, int level0Tables, out long pauseNs)
    {
        pauseNs = 0;
        if (Pressure(memTableBytes, level0Tables) != WritePressure.SlowDown) return true;
        var now = clock.BootTimeNs;
        lock (_lock)
        {
            var paidAt = PaidAtWith(bytes, memTableBytes, level0Tables, now);
            pauseNs = paidAt - now;
            if (pauseNs > LongestPauseNs) return false;
            _paidAtNs = paidAt;
            return true;
        }
    }

    /// <summary>Announces a write that cannot wait. Other writes wait for it, but not so long that they starve.</summary>
    public void Charge(long bytes, long memTableBytes, int level0Tables)
    {
        if (Pressure(memTableBytes, level0Tables) != WritePressure.SlowDown) return;
        var now = clock.BootTimeNs;
        lock (_lock) _paidAtNs = Math.Max(_paidAtNs, Math.Min(now + LongestPauseForOthersNs, PaidAtWith(bytes, memTableBytes, level0Tables, now)));
    }

    /// <summary>The logged bytes a second with which the memtables outlast a long flush. 0 means no limit.</summary>
    /// <remarks>It trusts no estimate: the flush may take as long again, and each write may have a history.</remarks>
    public uint RateLimit(long memTableBytes)
    {
        if (memTableBytes < 1.5 * options.MemTableBytes) return 0;
        var elapsedNs = clock.BootTimeNs - Volatile.Read(ref _flushBeganNs);
        if (elapsedNs < LongFlushNs) return 0;
        var freeBytes = (2 * options.MemTableBytes) - memTableBytes;
        return (uint)Math.Clamp(freeBytes / (MaxExpansion + 1) / elapsedNs * NsPerSecond, 1, uint.MaxValue);
    }

    public void OnLogged(long bytes) => Interlocked.Add(ref _unflushedLogBytes, bytes);

    public void OnFlushBegun(long bytes)
    {
        lock (_lock)
        {
            var logged = Interlocked.Exchange(ref _unflushedLogBytes, 0);
            if (bytes < options.MemTableBytes / 2) OnLogged(Math.Max(0, logged - bytes));
            else if (logged > 0) _expansion = Math.Clamp((double)bytes / logged, 1, MaxExpansion);
            (_flushBeganNs, _flushPausedNs) = (clock.BootTimeNs, 0);
            _flushNeedsNs = (long)(bytes / _flushedPerSecond * NsPerSecond);
        }
    }

    /// <summary>
    /// Returns how long a flush may pause after a step, to leave disk and processors to the clients. It pauses only if
    /// it would still end well before the next memtables are full.
    /// </summary>
    /// <param name="activeBytes">What was written since the flush began.</param>
    public long FlushPauseNs(long activeBytes)
    {
        var now = clock.BootTimeNs;
        lock (_lock)
        {
            var expectedBytes = activeBytes * (1.0 + PausePerStep) * _flushNeedsNs / Math.Max(1, now - _flushBeganNs + _flushPausedNs);
            var isUrgent = expectedBytes > 0.75 * options.MemTableBytes || activeBytes > 0.4 * options.MemTableBytes;
            var pauseNs = isUrgent ? 0 : Math.Min(PausePerStep * (now - _stepBeganNs), LongestPauseForOneNs);

            // The speed of a flush does not count its pauses.
            _flushBeganNs += pauseNs;
            _flushPausedNs += pauseNs;
            return pauseNs;
        }
    }

    public void OnFlushStepBegun() => _stepBeganNs = clock.BootTimeNs;

    /// <param name="bytes">The size of the flushed memtables. A small flush says little about a large one, because syncs take most of its time.</param>
    public void OnFlushEnded(long bytes)
    {
        if (bytes < options.MemTableBytes / 4) return;
        lock (_lock) _flushedPerSecond = Mean(_flushedPerSecond, bytes, clock.BootTimeNs - _flushBeganNs);
    }

    /// <summary>The number of tables in level 0 changed.</summary>
    public void OnLevel0(int tables)
    {
        lock (_lock)
        {
            if (_level0Tables < options.Level0CompactionTables) _drainBeganNs = clock.BootTimeNs;
            _level0Tables = tables;
        }
    }

    /// <summary>A compaction has removed this much from level 0.</summary>
    public void OnDrained(long bytes)
    {
        lock (_lock)
        {
            var now = clock.BootTimeNs;
            _drainedPerSecond = Mean(_drainedPerSecond, bytes, now - _drainBeganNs);
            _drainBeganNs = now;
        }
    }

    private long PaidAtWith(long bytes, long memTableBytes, int level0Tables, long now)
    {
        var rate = Math.Min(MemoryRate(memTableBytes, now), Level0Rate(level0Tables));
        return Math.Max(_paidAtNs, now) + (long)Math.Min(LongestPauseForOneNs, bytes * _expansion / rate * NsPerSecond);
    }

    /// <summary>The writes that are already admitted need more room if they expand, so the pacing then begins earlier.</summary>
    private bool IsMemoryShort(long memTableBytes) => memTableBytes >= (Expansion < 1.75 ? 1.5 : 1.1) * options.MemTableBytes;

    private double MemoryRate(long memTableBytes, long now)
    {
        if (!IsMemoryShort(memTableBytes)) return double.PositiveInfinity;
        var freeBytes = Math.Max(options.MemTableBytes / 4096, (2 * options.MemTableBytes) - memTableBytes);
        var elapsedNs = Math.Max(1, now - _flushBeganNs);
        return freeBytes / Math.Max(_flushNeedsNs - elapsedNs, LateShare * elapsedNs) * NsPerSecond;
    }

    private double Level0Rate(int tables)
    {
        if (tables < _slowTables) return double.PositiveInfinity;
        var closeness = Math.Min(1, (double)(tables - _slowTables + 1) / (_fullTables - _slowTables + 1));
        return Math.Max(MinRate, _drainedPerSecond * 1.5 * (1 - closeness));
    }

    private static double Mean(double perSecond, long bytes, long durationNs) =>
        durationNs <= 0 ? perSecond : Math.Max(MinRate, (perSecond + (bytes / (double)durationNs * NsPerSecond)) / 2);
}
