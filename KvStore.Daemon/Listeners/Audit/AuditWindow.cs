namespace KvStore.Daemon.Listeners.Audit;

/// <summary>
/// One minute of the audit log. It logs the first access of each kind, counts the repeats, and gives each caller a
/// quota (docs/decisions/064-audit-log.md). It remembers only what it has logged, so the quotas limit its memory too.
/// </summary>
/// <param name="tryWrite">Takes a line, or returns false if it has no room.</param>
internal sealed class AuditWindow(AuditLine lines, Func<string, bool> tryWrite)
{
    /// <summary>The most that one caller logs, not counting the lines of its repeats.</summary>
    public const int CallerBytes = 256 << 10;

    /// <summary>Beyond this sum of all callers, each has only its <see cref="ReservedBytes"/>.</summary>
    public const int NodeBytes = 2 << 20;

    public const int ReservedBytes = 4 << 10;

    /// <summary>There is room for all tokens. Further callers share one quota.</summary>
    public const int MaxCallers = 1_100;

    private readonly Dictionary<AuditedAccess, (long Count, long LastMs)> _repeats = [];
    private readonly Dictionary<AuditCaller, Quota> _quotas = [];
    private long _bytes;

    /// <summary>How many accesses no line has shown, in all minutes.</summary>
    public long Dropped { get; private set; }

    public void Add(AuditedAccess access, long wallMs)
    {
        if (_repeats.TryGetValue(access, out var repeats))
        {
            _repeats[access] = (repeats.Count + 1, wallMs);
            return;
        }

        var quota = QuotaOf(access.Caller);
        var hasRoom = quota.Bytes < (_bytes < NodeBytes ? CallerBytes : ReservedBytes);
        if (hasRoom && lines.OfAccess(access, wallMs) is var line && tryWrite(line))
        {
            (quota.Bytes, _bytes) = (quota.Bytes + line.Length, _bytes + line.Length);
            _repeats[access] = (0, wallMs);
        }
        else
        {
            Drop(quota, 1);
        }
    }

    /// <summary>Logs the counts, and begins the next minute. A count of dropped lines waits for room.</summary>
    public void End(long wallMs)
    {
        foreach (var (access, (count, lastMs)) in _repeats)
            if (count > 0 && !tryWrite(lines.OfRepeats(access, count, lastMs))) Drop(QuotaOf(access.Caller), count);
        foreach (var (caller, quota) in _quotas)
        {
            quota.Bytes = 0;
            if (quota.Dropped == 0 || tryWrite(lines.OfDropped(caller, quota.Dropped, wallMs))) _quotas.Remove(caller);
        }

        _repeats.Clear();
        _bytes = 0;
    }

    private void Drop(Quota quota, long count) => (quota.Dropped, Dropped) = (quota.Dropped + count, Dropped + count);

    private Quota QuotaOf(AuditCaller caller)
    {
        if (_quotas.Count >= MaxCallers && !_quotas.ContainsKey(caller)) caller = default;
        return _quotas.TryGetValue(caller, out var quota) ? quota : _quotas[caller] = new Quota();
    }

    private sealed class Quota
    {
        public long Bytes { get; set; }

        public long Dropped { get; set; }
    }
}
