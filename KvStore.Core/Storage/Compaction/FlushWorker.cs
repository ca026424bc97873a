using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Runs one flush at a time on its own thread, step by step. Memtables are frozen only when the last flush is done, so that no partition has more
/// than one frozen memtable.
/// </summary>
internal sealed class FlushWorker(StorageEngine engine, TableTree tree, IScheduler scheduler, long stepBytes) : IWorkItem
{
    private readonly Lock _lock = new();
    private readonly ILane _lane = scheduler.CreateLane("flush");
    private readonly HashSet<PartitionId> _wanted = [];
    private bool _allWanted;
    private bool _isPosted;
    private bool _isClosed;
    private FlushJob? _job;

    /// <summary>The job commits when the WAL is durable up to here.</summary>
    private Lsn _requiredByJob;
    private long _bytesInJob;
    private long _awaitedBytes;
    private long _loggedBytes;

    /// <summary>There is no space, and the flush waits for <see cref="TryAgain"/>.</summary>
    private DiskException? _trouble;

    /// <summary>A flush needed more space than there was. It is tried again when this much is free. 0 if no flush waits. Any thread.</summary>
    public long AwaitedBytes => Volatile.Read(ref _awaitedBytes);

    /// <summary>Asks for a flush of one partition, or of all. Does not wait for it. Any thread.</summary>
    public void Request(PartitionId? partition)
    {
        lock (_wanted)
        {
            if (partition is { } id) _wanted.Add(id);
            else _allWanted = true;
        }

        if (partition is null) Interlocked.Exchange(ref _loggedBytes, 0);
        Wake();
    }

    /// <summary>Asks for a flush of all partitions when the log has grown by <paramref name="limitBytes"/> since the last such request. Any thread.</summary>
    public void NoteLogged(long bytes, long limitBytes)
    {
        if (Interlocked.Add(ref _loggedBytes, bytes) >= limitBytes) Request(null);
    }

    /// <summary>Continues, if there is something to do. Any thread.</summary>
    public void Wake() => WakeAfter(0);

    /// <summary>
    /// Tells how much space is free now. While space is short, the reserve must not be used up for a flush that may not fit. Any thread.
    /// </summary>
    public void TryAgain(long freeBytes)
    {
        if (freeBytes >= Volatile.Read(ref _bytesInJob) || !engine.LacksSpace) Wake();
    }

    public void Execute()
    {
        lock (_wanted) _isPosted = false;
        var pauseNs = 0L;
        lock (_lock)
        {
            tree.DeleteUnwanted();
            engine.WriteController.OnFlushStepBegun();
            if (_isClosed || engine.HasFailed || !Advance(TakeWanted)) return;
            if (_job is not null && !engine.LacksSpace) pauseNs = engine.WriteController.FlushPauseNs(engine.MemTables.Bytes - _bytesInJob);
        }

        WakeAfter(pauseNs);
    }

    /// <summary>Flushes everything that was applied before the call. Runs on the caller's thread.</summary>
    /// <exception cref="DiskException">It could not be made durable.</exception>
    public void FlushNow()
    {
        DiskException? trouble;
        lock (_lock)
        {
            Invariant.Check(!_isClosed);
            _trouble = null;
            FinishJob();
            if (!HasStopped) Advance(() => engine.Partitions);
            FinishJob();
            tree.DeleteUnwanted();

            // Outside the lock, the flush thread tries again at once, and has no trouble until it fails, too.
            trouble = _trouble;
        }

        engine.ThrowIfFailed();
        if (trouble is not null) throw trouble;
    }

    public void Close()
    {
        lock (_wanted) _isClosed = true;
        _lane.Dispose();
        lock (_lock)
        {
            _job?.Dispose();
            _job = null;
        }
    }

    private bool HasStopped => engine.HasFailed || _trouble is not null;

    private void WakeAfter(long delayNs)
    {
        lock (_wanted)
        {
            if (_isPosted || _isClosed) return;
            _isPosted = true;
            if (delayNs > 0) _lane.PostAfter(delayNs, this);
            else _lane.Post(this);
        }
    }

    private void FinishJob()
    {
        while (_job is not null && !HasStopped)
        {
            engine.FlushGate.Wait(_requiredByJob);
            Advance(() => []);
        }
    }

    /// <summary>Does one step. False if there is nothing to do.</summary>
    private bool Advance(Func<IEnumerable<PartitionStore>> partitions)
    {
        try
        {
            _job ??= Begin(partitions());
            if (_job is null) return false;
            _trouble = null;
            if (!_job.Step(stepBytes)) return true;
            if (!engine.FlushGate.TryPass(_requiredByJob)) return false;
            Commit(_job);
            Volatile.Write(ref _awaitedBytes, 0);
            _job.Dispose();
            _job = null;
            engine.Chunks.OnFlushed(_bytesInJob);
            return true;
        }
        catch (OutOfSpaceException)
        {
            // There was not even this much space. Twice as much may be enough, because tables are compressed.
            Volatile.Write(ref _awaitedBytes, Math.Min(_bytesInJob, 2 * _job!.Bytes));
            _job.Restart();
            if (engine.OnSpaceLacking()) return true;
            _trouble = new DiskException("flush", tree.Directory, 28, "no space left for tables");
            return false;
        }
        catch (DiskException e)
        {
            engine.Fail(e);
            return false;
        }
    }

    private FlushJob? Begin(IEnumerable<PartitionStore> partitions)
    {
        var parts = new List<FrozenPart>();
        foreach (var store in partitions)
            if (store.Freeze() is { } part) parts.Add(part);
        if (parts.Count == 0) return null;

        // This is read after the freeze, because the shards apply further entries until then.
        _requiredByJob = engine.FlushGate.Required;
        Volatile.Write(ref _bytesInJob, BytesOf(parts));
        engine.WriteController.OnFlushBegun(_bytesInJob);
        return new FlushJob(parts, () => engine.NewTables(forLevel0: true));
    }

    private IEnumerable<PartitionStore> TakeWanted()
    {
        lock (_wanted)
        {
            var all = engine.Partitions;
            var chosen = _allWanted ? all : [.. all.Where(store => _wanted.Contains(store.Id))];
            _allWanted = false;
            _wanted.Clear();
            return chosen;
        }
    }

    /// <summary>
    /// The edit leaves out partitions that were dropped or replaced meanwhile. Their records in the new tables are already dead, so these tables must
    /// be searched for dead data.
    /// </summary>
    private void Commit(FlushJob job)
    {
        var edit = new VersionEdit();
        foreach (var table in job.Complete()) edit.Added.Add((0, table));
        Interlocked.Increment(ref engine.Counters.Flushes);
        Interlocked.Add(ref engine.Counters.FlushedBytes, edit.Added.Sum(entry => entry.Table.Bytes));
        var flushed = new List<FrozenPart>();
        lock (tree.Lock)
        {
            foreach (var part in job.Parts)
            {
                if (!tree.Partitions.TryGetValue(part.Store.Id, out var known) || known.Generation != part.Generation)
                {
                    tree.NoteDead(part.Store.Id);
                    continue;
                }

                var configuration = part.Configuration.AsSpan().SequenceEqual(known.Configuration) ? null : part.Configuration;
                edit.Partitions.Add(new PartitionRecord(part.Store.Id, part.Generation, part.State, part.GcHorizon, configuration));
                if (part.GcHorizon > known.GcHorizon) tree.NoteDead(part.Store.Id);
                flushed.Add(part);
            }

            engine.Commit(edit, tables => engine.UseTables(tables, flushed));
            engine.OnFlushed(flushed);
        }

        engine.OnFlushEnded(BytesOf(job.Parts));
    }

    private static long BytesOf(IReadOnlyList<FrozenPart> parts) => parts.Sum(part => part.Bytes);
}
