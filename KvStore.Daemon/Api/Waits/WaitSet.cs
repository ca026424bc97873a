namespace KvStore.Daemon.Api.Waits;

/// <summary>
/// The waits of one node for one key or page, without I/O. It decides when their shared read runs, and which waits that
/// read answers. Times are in milliseconds of a monotonic clock.
/// </summary>
/// <remarks>
/// Every answer comes from a quorum read that began after its request arrived, so it is linearizable. A request with
/// another ETag than the last reading may have got a newer one from another node. So neither that reading nor a running
/// read may answer it.
/// <para>
/// No wait sleeps through a change, because another read begins after each signal of the watch. The start of the watch
/// is a signal, too. An expiry sends none, so it has a timer.
/// </para>
/// </remarks>
internal sealed class WaitSet<TWait>
    where TWait : Wait
{
    public const long DefaultTimeoutMs = 5_000;

    /// <summary>A wait outlasts its timeout by this much, because the read's own error names the cause.</summary>
    public const long GraceMs = 250;

    private const long Never = long.MaxValue;

    /// <summary>A page may stay the same while its prefix changes all the time. Its reads then take a tenth of the time.</summary>
    private const int PauseFactor = 9;

    /// <summary>A read may have taken long only because it waited for an election.</summary>
    private const long LongestPauseMs = 500;

    /// <summary>A few signals bring nothing new on any page, because a read may see a change before its signal.</summary>
    private const int SignalsBeforePause = 4;

    private readonly HashSet<TWait> _waits = [];
    private long _begunReads;
    private long _lastGoodRead;
    private bool _isWatching;

    /// <summary>The number of signals since the ETag changed.</summary>
    private long _signals;

    /// <summary>When the next read is due.</summary>
    private long _readAtMs = Never;

    private long _pauseEndsMs;

    /// <summary>No wait needs <see cref="Tick"/> before this time.</summary>
    private long _tickAtMs = Never;

    /// <summary>When the running read began. Null if none runs.</summary>
    private long? _running;

    public int Count => _waits.Count;

    /// <summary>The ETag of the last reading.</summary>
    public string? Tag { get; private set; }

    /// <summary>The timeout of the running or next read.</summary>
    public long ReadTimeoutMs { get; private set; } = DefaultTimeoutMs;

    /// <summary>When to call <see cref="Tick"/>.</summary>
    public long TickAtMs => Count == 0 ? Never : _tickAtMs;

    /// <summary>When to call <see cref="BeginRead"/>.</summary>
    public long ReadAtMs => Count == 0 || _running is not null ? Never : _readAtMs;

    public void Add(TWait wait)
    {
        wait.ReadsBefore = _begunReads;
        _waits.Add(wait);
        _tickAtMs = Math.Min(_tickAtMs, TickOf(wait));
        if (!_isWatching || Tag is null || !wait.Knows(Tag)) ReadBy(wait.ArrivedMs);
    }

    public bool Remove(TWait wait) => _waits.Remove(wait);

    /// <summary>The watch has begun, or reports a change.</summary>
    public void OnSignal(long nowMs)
    {
        _isWatching = true;
        _signals++;
        ReadBy(Math.Max(nowMs, _pauseEndsMs));
    }

    public void BeginRead(long nowMs)
    {
        _begunReads++;
        (_running, _readAtMs) = (nowMs, Never);
        Reschedule();
    }

    /// <summary>Returns the waits that a reading answers: with its records, or with 304 if they know its ETag.</summary>
    /// <param name="expiresAtMs">When the first of its records expires.</param>
    public List<TWait> OnRead(string tag, long? expiresAtMs, long nowMs)
    {
        if (tag != Tag) _signals = 0;
        var pauseMs = Math.Min(LongestPauseMs, PauseFactor * (nowMs - _running!.Value + 1));
        _pauseEndsMs = _signals < SignalsBeforePause ? nowMs : nowMs + pauseMs;
        _readAtMs = Math.Min(Math.Max(_readAtMs, _pauseEndsMs), expiresAtMs ?? Never);
        (Tag, _lastGoodRead, _running, ReadTimeoutMs) = (tag, _begunReads, null, DefaultTimeoutMs);

        var answered = Take(wait => HasRead(wait) && (wait.DueMs <= nowMs || !wait.Knows(tag)));
        if (_waits.Any(wait => !wait.Knows(tag))) ReadBy(nowMs);
        return answered;
    }

    /// <summary>Returns the waits that fail with the read. The others have a longer timeout, and get a read with that.</summary>
    public List<TWait> OnReadFailed(long nowMs)
    {
        _running = null;
        var failed = Take(wait => wait.ReadsBefore < _begunReads && wait.TimeoutMs <= ReadTimeoutMs);
        ReadTimeoutMs = _waits.Select(wait => wait.TimeoutMs).Append(DefaultTimeoutMs).Max();
        ReadBy(nowMs);
        return failed;
    }

    /// <summary>Returns the waits that end with 304, and those whose timeout is over.</summary>
    public (List<TWait> Unchanged, List<TWait> TimedOut) Tick(long nowMs)
    {
        if (_running is not null) return ([], Take(wait => TickOf(wait) <= nowMs));
        var isCurrent = _isWatching && _readAtMs > Math.Max(nowMs, _pauseEndsMs);
        var unchanged = Take(wait => wait.DueMs <= nowMs && isCurrent && HasRead(wait));
        if (_tickAtMs > nowMs) return (unchanged, []);
        ReadBy(nowMs);
        _tickAtMs = Never;
        return (unchanged, []);
    }

    public List<TWait> TakeAll() => Take(_ => true);

    private bool HasRead(TWait wait) => wait.ReadsBefore < _lastGoodRead;

    private void ReadBy(long atMs) => _readAtMs = Math.Min(_readAtMs, atMs);

    /// <summary>During a read, only its timeout ends a wait. The end of the read decides the rest.</summary>
    private long TickOf(TWait wait) =>
        _running is { } begunMs ? Math.Max(begunMs, wait.ArrivedMs) + wait.TimeoutMs + GraceMs : wait.DueMs;

    private List<TWait> Take(Func<TWait, bool> ends)
    {
        var taken = _waits.Where(ends).ToList();
        _waits.ExceptWith(taken);
        Reschedule();
        return taken;
    }

    private void Reschedule()
    {
        _tickAtMs = Never;
        foreach (var wait in _waits) _tickAtMs = Math.Min(_tickAtMs, TickOf(wait));
    }
}
