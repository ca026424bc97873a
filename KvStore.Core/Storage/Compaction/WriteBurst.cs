using KvStore.Core.Io;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Lets level 0 collect more tables while much is written and little is read, as in an import. One merge then takes them all, so
/// the levels below are rewritten less often (docs/decisions/042-write-bursts.md). Any thread.
/// </summary>
/// <param name="wake">Wakes compaction when a burst ends.</param>
internal sealed class WriteBurst(IScheduler scheduler, int maxTables, Action wake)
{
    /// <summary>A burst ends if no full memtable is flushed for so long.</summary>
    private const long PauseNs = 3_000_000_000;

    /// <summary>Each read asks all tables of level 0. So a burst ends at this number of reads between two flushes.</summary>
    private const int MaxReads = 256;

    private readonly Lock _lock = new();
    private long _flushes;
    private int _reads;
    private volatile bool _isOn;
    private volatile int _tables;

    /// <summary>Whether the merge of level 0 waits for more tables.</summary>
    public bool DefersMerge => _isOn && _tables < maxTables;

    /// <summary>How many tables of level 0 were collected on purpose. They do not slow writes down.</summary>
    public int Tables => _tables;

    /// <summary>A full memtable has become a table.</summary>
    /// <param name="hasSpace">Whether the disk has space for all tables of a burst, and for their merge.</param>
    public void OnFlushed(int level0Tables, bool hasSpace)
    {
        lock (_lock)
        {
            (_isOn, _reads) = (hasSpace && _reads < MaxReads, 0);
            if (!_isOn) return;
            _tables = Math.Min(level0Tables, maxTables);
            var flush = ++_flushes;
            scheduler.PostAfter(PauseNs, new WorkItem(() => EndAfter(flush)));
        }
    }

    /// <summary>Tables have left level 0.</summary>
    public void OnLevel0(int level0Tables)
    {
        lock (_lock) _tables = Math.Min(_tables, level0Tables);
    }

    /// <summary>A get or a scan of user keys has reached the tables.</summary>
    public void OnRead()
    {
        if (Volatile.Read(ref _reads) >= MaxReads || Interlocked.Increment(ref _reads) != MaxReads || !_isOn) return;
        _isOn = false;
        wake();
    }

    private void EndAfter(long flush)
    {
        lock (_lock)
        {
            if (_flushes != flush) return;
            _isOn = false;
        }

        wake();
    }
}
