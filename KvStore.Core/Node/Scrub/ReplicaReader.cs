using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Scrub;

/// <summary>
/// Reads whole local replicas from the disk, bypassing the cache, and sends their digests to the leaders. This also finds corruption in data that clients
/// rarely read. It reads in small steps at a limited rate, on its own thread.
/// </summary>
/// <param name="isHeld">Whether a replica is still here.</param>
/// <param name="send">Sends a report to a node.</param>
internal sealed class ReplicaReader(NodeContext context, Func<PartitionStore, bool> isHeld, Action<NodeId, ReplicaReport> send) : IDisposable
{
    private const int StepBytes = 256 << 10;

    /// <summary>The bytes that are charged for a table whose filter or properties are corrupt.</summary>
    private const int TableBytes = 64 << 10;

    /// <summary>How often the leader is told that the reading continues.</summary>
    public const long ReportEveryNs = 5_000_000_000;

    /// <summary>Each reading pins old tables and memory. A leader whose request is dropped tries again.</summary>
    private const int MaxReadings = 16;

    private readonly ILane _lane = context.Scheduler.CreateLane("scrub", inBackground: true);
    private readonly BackgroundThrottle _throttle = new(context, context.Options.ScrubRate);
    private readonly Lock _gate = new();
    private readonly HashSet<Reading> _readings = [];
    private bool _isStopped;

    private sealed class Reading(PartitionStore store, PinnedState state, NodeId leader) : IDisposable
    {
        private readonly Generation _generation = store.Generation;
        private PinnedRecords? _records;
        private ReplicaDigest? _digest;

        public PartitionStore Store => store;

        public NodeId Leader => leader;

        public long ReportedNs { get; set; }

        /// <summary>Whether a leader has asked for a later state since.</summary>
        public bool IsSuperseded { get; set; }

        /// <summary>Whether the replica was replaced since.</summary>
        public bool IsReplaced => store.Generation != _generation;

        public ReplicaReport Report(bool hasEnded, bool hasDigest = false) => new(store.Id, state.State.Index, hasEnded, hasDigest ? _digest?.Value : null);

        /// <summary>Returns how many bytes were read. 0 if there is nothing left.</summary>
        public long Step()
        {
            _records ??= state.OpenFromDisk();
            _digest ??= new ReplicaDigest(state, _records.GcHorizon);
            var bytes = 0L;
            for (; !_records.IsAtEnd && bytes < StepBytes; _records.Next()) bytes += _digest.Add(_records);
            if (bytes > 0) return bytes;
            try
            {
                return _records.CheckTable();
            }
            catch (CorruptionException corruption)
            {
                // All records could be read. So the table is written again, and nothing is lost.
                store.Report(corruption);
                return TableBytes;
            }
        }

        public void Dispose()
        {
            _records?.Dispose();
            state.Dispose();
        }
    }

    /// <summary>Starts to read the replica's current state for a leader. It runs on the shard's thread.</summary>
    public void Begin(PartitionStore store, NodeId leader)
    {
        lock (_gate)
        {
            if (_isStopped) return;
            foreach (var older in _readings) older.IsSuperseded |= older.Store == store;
            if (_readings.Count(other => !other.IsSuperseded) >= MaxReadings) return;
            var reading = new Reading(store, store.PinState(), leader) { ReportedNs = context.NowNs };
            _readings.Add(reading);
            _lane.Post(new WorkItem(() => Step(reading)));
        }
    }

    public void Dispose()
    {
        lock (_gate) _isStopped = true;
        _lane.Dispose();
        foreach (var reading in _readings) reading.Dispose();
        _readings.Clear();
    }

    private void Step(Reading reading)
    {
        try
        {
            if (reading.IsSuperseded || reading.IsReplaced || !isHeld(reading.Store)) End(reading, reading.Report(hasEnded: true));
            else if (reading.Step() is > 0 and var bytes) Continue(reading, bytes);
            else End(reading, reading.Report(hasEnded: true, hasDigest: true));
        }
        catch (IOException cause) when (cause is CorruptionException or DiskException)
        {
            if (CorruptionException.Of(cause) is { } corruption) reading.Store.Report(corruption);
            End(reading, reading.Report(hasEnded: true));
        }
    }

    private void Continue(Reading reading, long bytes)
    {
        Interlocked.Add(ref context.Counters.ScrubbedBytes, bytes);
        if (context.NowNs - reading.ReportedNs > ReportEveryNs)
        {
            reading.ReportedNs = context.NowNs;
            send(reading.Leader, reading.Report(hasEnded: false));
        }

        var pauseNs = _throttle.Take(bytes);
        if (pauseNs == 0) Post(reading);
        else context.Scheduler.PostAfter(pauseNs, new WorkItem(() => Post(reading)));
    }

    private void Post(Reading reading)
    {
        lock (_gate)
            if (!_isStopped) _lane.Post(new WorkItem(() => Step(reading)));
    }

    private void End(Reading reading, ReplicaReport report)
    {
        lock (_gate) _readings.Remove(reading);
        reading.Dispose();
        send(reading.Leader, report);
    }
}
