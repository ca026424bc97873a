using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>
/// Runs one scan of the snapshot directory at a time, on a thread of its own, and keeps the last result. So a mount
/// that hangs blocks only that thread. Any thread.
/// </summary>
internal sealed class BackupMonitor(string directory, Func<BackupState> scan, TimeProvider time)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_hangsAfter = TimeSpan.FromSeconds(10);

    /// <summary>For so long after its start, <see cref="ReadFresh"/> waits for a scan.</summary>
    private static readonly TimeSpan s_grace = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private Task _scan = Task.CompletedTask;
    private long? _began;
    private (BackupState State, long At) _last = (BackupState.None, time.GetTimestamp());

    /// <summary>Begins a scan if one is due.</summary>
    public void Tick() => Begin(s_interval);

    /// <summary>Returns the last result, with its present age.</summary>
    public BackupState Read()
    {
        lock (_gate)
        {
            var (state, report) = (_last.State, _last.State.Report);
            var sinceMs = (ulong)time.GetElapsedTime(_last.At).TotalMilliseconds;
            if (report.TimeMs > 0) report = report with { AgeMs = report.AgeMs + sinceMs };
            if (report.Copy is { TimeMs: > 0 } copy)
                report = report with { Copy = copy with { AgeMs = copy.AgeMs + sinceMs } };
            state = state with { Report = report };
            var running = _scan.IsCompleted ? TimeSpan.Zero : time.GetElapsedTime(_began!.Value);
            return running < s_hangsAfter ? state : state.With(
                $"the snapshot directory {directory} hangs: a scan has not finished for {SpokenDuration.Of(running)}",
                "Check its disk or its mount. Until it answers, the node reports the restore point that it saw last.");
        }
    }

    /// <summary>Like <see cref="Read"/>, but a working disk shows the save that has just ended.</summary>
    public BackupState ReadFresh()
    {
        var (running, age) = Begin(TimeSpan.Zero);
        if (age < s_grace) running.Wait(s_grace - age);
        return Read();
    }

    /// <summary>Returns the latest scan, and the time since its start.</summary>
    private (Task Scan, TimeSpan Age) Begin(TimeSpan interval)
    {
        lock (_gate)
        {
            var age = _began is { } began ? time.GetElapsedTime(began) : TimeSpan.MaxValue;
            if (!_scan.IsCompleted || age < interval) return (_scan, age);
            _began = time.GetTimestamp();
            _scan = Task.Factory.StartNew(Scan, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            return (_scan, TimeSpan.Zero);
        }
    }

    private void Scan()
    {
        var (began, state) = (time.GetTimestamp(), BackupState.None);
        try
        {
            state = scan();
        }
        catch (Exception e)
        {
            state = state.With($"the scan of {directory} has failed: {e.Message}",
                "This is a bug in kvd: please report it.");
        }

        lock (_gate) _last = (state, began);
    }
}
