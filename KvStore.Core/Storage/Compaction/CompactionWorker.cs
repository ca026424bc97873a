using KvStore.Core.Io;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Runs one compaction at a time on its own thread, step by step. Several workers share a tree. Each marks the tables that it takes as busy, so that
/// their ranges do not meet.
/// </summary>
internal sealed class CompactionWorker : IWorkItem
{
    private const long PauseAfterTroubleNs = 1_000_000_000;

    private readonly Lock _lock = new();
    private readonly StorageEngine _engine;
    private readonly TableTree _tree;
    private readonly CompactionPicker _picker;
    private readonly DeadData _deadData;
    private readonly ShareReader _shares;
    private readonly CorruptTables _corrupt;
    private readonly RateLimiter _limiter;
    private readonly IScheduler _scheduler;
    private readonly ILane _lane;
    private readonly WorkItem _wake;
    private readonly long _stepBytes;
    private bool _isPosted;
    private bool _isPausing;
    private volatile bool _isClosed;
    private volatile bool _lacksSpace;

    /// <summary>How many bytes a merge may read, because there was no space for more.</summary>
    private long _maxBytes = long.MaxValue;

    private CompactionJob? _job;

    public CompactionWorker(
        StorageEngine engine, TableTree tree, CompactionPicker picker, CorruptTables corrupt, RateLimiter limiter, IScheduler scheduler, string laneName,
        long stepBytes)
    {
        _engine = engine;
        _tree = tree;
        _picker = picker;
        _corrupt = corrupt;
        _deadData = new DeadData(tree, edit => engine.Commit(edit, engine.UseTables), OnCorruption);
        _shares = new ShareReader(tree);
        _limiter = limiter;
        _scheduler = scheduler;
        _lane = scheduler.CreateLane(laneName, inBackground: true);
        _wake = new WorkItem(EndPause);
        _stepBytes = stepBytes;
    }

    /// <summary>Looks for work, if the worker is idle. Any thread.</summary>
    public void Wake()
    {
        lock (_lock)
        {
            if (_isPosted || _isPausing || _isClosed) return;
            _isPosted = true;
            _lane.Post(this);
        }
    }

    /// <summary>
    /// There may now be enough space for some of the work. While space is short, this is called each second. After a dozen calls, a merge that was
    /// too large is tried again. Smaller merges are tried earlier. Any thread.
    /// </summary>
    public void TryAgain()
    {
        var most = Volatile.Read(ref _maxBytes);
        Volatile.Write(ref _maxBytes, _engine.LacksSpace ? most + Math.Min(most / 16, long.MaxValue - most) : long.MaxValue);
        _lacksSpace = false;
        Wake();
    }

    public void Execute()
    {
        lock (_lock) _isPosted = false;
        if (_isClosed || _engine.HasFailed) return;
        var hasRead = _shares.ReadNext() || _engine.Prefixes.Step(_stepBytes);
        var hasAdvanced = Advance(out var pauseNs);
        if (!_engine.Space.Step() && !hasAdvanced && !hasRead) return;
        if (pauseNs == 0) Wake();
        else Pause(pauseNs);
    }

    public void Close()
    {
        lock (_lock) _isClosed = true;
        _lane.Dispose();
        _job?.Abandon();
        EndJob();
    }

    /// <summary>Does one step. False if there is nothing to do.</summary>
    private bool Advance(out long pauseNs)
    {
        pauseNs = 0;
        try
        {
            _corrupt.Examine();
            if (_lacksSpace) return false;
            _job ??= Begin();
            if (_job is null) return false;
            if (_engine.FlushNeedsSpace || (_job.Plan.IsOptional && _engine.DeletionsNeedSpace))
            {
                BackOff(_job);
                return false;
            }

            var before = _job.Bytes;
            var isDone = _job.Step(_stepBytes);
            Interlocked.Add(ref _engine.Counters.CompactedBytes, _job.Bytes - before);
            if (!_engine.IsBehind) pauseNs = _limiter.Charge(_job.Bytes - before);
            if (isDone) Commit(_job);
            return true;
        }
        catch (OutOfSpaceException)
        {
            BackOff(_job);
            _engine.OnSpaceLacking();
        }
        catch (CorruptionException e)
        {
            // If tables cannot be read only for a moment, there is no point in trying one after the other.
            OnCorruption(e);
            _job?.Abandon();
            EndJob();
            pauseNs = PauseAfterTroubleNs;
            return true;
        }
        catch (DiskException e) when (e.IsShortage && !_engine.HasFailed)
        {
            _job?.Abandon();
            EndJob();
            pauseNs = PauseAfterTroubleNs;
            return true;
        }
        catch (DiskException e)
        {
            _engine.Fail(e);
        }

        return false;
    }

    /// <summary>Waits until <see cref="TryAgain"/>, and then tries a smaller merge.</summary>
    private void BackOff(CompactionJob? job)
    {
        Volatile.Write(ref _maxBytes, (job?.Plan.InputBytes ?? 0) / 2);
        job?.Abandon();
        EndJob();

        // This must be set before another thread can check the space and find that there is enough.
        _lacksSpace = true;
    }

    /// <summary>Takes the tables of the next plan. Tables that only change their level are moved at once.</summary>
    private CompactionJob? Begin()
    {
        _deadData.Scan();
        lock (_tree.Lock)
        {
            while (Pick() is { } plan)
            {
                PlanInvariants.CheckStart(plan, _tree.Current, _tree.Running);
                if (!plan.IsMove)
                {
                    foreach (var table in plan.Inputs) table.IsBusy = true;
                    _tree.Running.Add(plan);
                    _tree.Current.AddReference();
                    return new CompactionJob(plan, _tree.Current, _engine.NewTables(forLevel0: false), _tree);
                }

                var edit = new VersionEdit();
                edit.Removed.Add(plan.Upper[0].Info.FileNumber);
                edit.Added.Add((plan.TargetLevel, plan.Upper[0].Info));
                _engine.Commit(edit, _engine.UseTables);
            }
        }

        return null;
    }

    private CompactionPlan? Pick()
    {
        var maxBytes = Volatile.Read(ref _maxBytes);
        if (_picker.Pick(_tree.Current, _tree.Running, maxBytes) is { } urgent) return urgent;
        if (_tree.ReclaimsDeadData && _tree.Running.Count == 0)
        {
            // The last quarter of the reserve belongs to deletions.
            var roomBytes = Math.Min(maxBytes, _engine.SpareBytes + (_engine.ReservedSpaceBytes * 3 / 4));
            if (_picker.PickDead(_tree.Current, roomBytes) is { } rewrite) return rewrite;
            _tree.ReclaimsDeadData = false;
        }

        // A full compaction takes one merge at a time, because each needs space for its result.
        return _tree.FullCompaction is { } full && _tree.Running.Count == 0 ? PickOfAll(full, maxBytes) : null;
    }

    private CompactionPlan? PickOfAll(FullCompaction full, long maxBytes)
    {
        // The result of a merge must not make the disk full. It is no larger than its input, or than all live bytes.
        var fits = _engine.Space.Estimate is { } space && _engine.HasCapacityFor((long)((1 - space.ReclaimableShare) * space.TableBytes));
        if (!full.IsForFullDisk && !fits) maxBytes = Math.Min(maxBytes, _engine.SpareBytes);
        full.Follow(_tree.Current);
        if (full.IsForFullDisk == _engine.LacksSpace && _picker.PickOfAll(_tree.Current, full, maxBytes) is { } plan)
        {
            full.TargetLevel = plan.TargetLevel;
            return plan with { IsOptional = true };
        }

        _tree.FullCompaction = null;
        _engine.Space.Repeat();
        return null;
    }

    private void Commit(CompactionJob job)
    {
        var edit = job.Complete();
        lock (_tree.Lock) PlanInvariants.CheckResult(job.Plan, _tree.Current, edit.Added.Select(added => added.Table));
        var isSinking = job.Plan.Inputs.Any(CompactionPicker.IsToSink);
        _engine.Commit(edit, tables =>
        {
            _engine.UseTables(tables);

            // A search for dead data in the meantime saw only the inputs. Collectable records may have to move further down.
            foreach (var record in job.Kept)
                if (isSinking || _tree.Partitions.GetValueOrDefault(record.Id)?.Generation != record.Generation) _tree.NoteDead(record.Id);
        });
        if (job.Plan.Level == 0) _engine.WriteController.OnDrained(job.Plan.Upper.Sum(table => table.Info.Bytes));
        EndJob();
        Interlocked.Increment(ref _engine.Counters.Compactions);
        _engine.OnTablesChanged();
    }

    private void EndJob()
    {
        if (_job is null) return;
        lock (_tree.Lock)
        {
            foreach (var table in _job.Plan.Inputs) table.IsBusy = false;
            _tree.Running.Remove(_job.Plan);
        }

        _job.Dispose();
        _job = null;
    }

    private void OnCorruption(CorruptionException e) => _engine.OnCorruption(e, partition: null, isMerge: true);

    private void Pause(long ns)
    {
        lock (_lock) _isPausing = true;
        _scheduler.PostAfter(ns, _wake);
    }

    private void EndPause()
    {
        lock (_lock) _isPausing = false;
        Wake();
    }
}
