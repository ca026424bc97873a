using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Scrub;

/// <summary>
/// Reads whole replicas of this node from the disk, past the cache, and tells their primaries the digests. So it also finds damage that nobody else would
/// meet for long. It reads in small steps and at a limited rate, on a thread of its own.
/// </summary>
/// <param name="isHeld">Whether a replica is still here.</param>
/// <param name="tell">Tells a node something.</param>
internal sealed class ReplicaReader(NodeContext context, Func<PartitionStore, bool> isHeld, Action<NodeId, ReplicaReport> tell) : IDisposable
{
    private const int StepBytes = 256 << 10;

    /// <summary>The size that counts for a table whose filter or properties are damaged.</summary>
    private const int TableBytes = 64 << 10;

    /// <summary>The primary hears that the reading goes on.</summary>
    public const long TellEveryNs = 5_000_000_000;

    /// <summary>Each pins old tables and memory. A primary whose request is dropped tries again.</summary>
    private const int MaxReadings = 16;

    private readonly ILane _lane = context.Scheduler.CreateLane("scrub", inBackground: true);
    private readonly BackgroundThrottle _pace = new(context, context.Options.ScrubRate);
    private readonly Lock _gate = new();
    private readonly HashSet<Reading> _readings = [];
    private bool _isStopped;

    private sealed class Reading(PartitionStore store, PinnedState state, NodeId asker) : IDisposable
    {
        private readonly Generation _generation = store.Generation;
        private PinnedRecords? _records;
        private ReplicaDigest? _digest;

        public PartitionStore Store => store;

        public NodeId Asker => asker;

        public long ToldNs { get; set; }

        /// <summary>Somebody wants to know about a later state.</summary>
        public bool IsOld { get; set; }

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

    /// <summary>A node wants to compare the replica as it is now. On the shard's thread.</summary>
    public void Begin(PartitionStore store, NodeId asker)
    {
        lock (_gate)
        {
            if (_isStopped) return;
            foreach (var older in _readings) older.IsOld |= older.Store == store;
            if (_readings.Count(other => !other.IsOld) >= MaxReadings) return;
            var reading = new Reading(store, store.PinState(), asker) { ToldNs = context.NowNs };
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
            if (reading.IsOld || reading.IsReplaced || !isHeld(reading.Store)) End(reading, reading.Report(hasEnded: true));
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
        if (context.NowNs - reading.ToldNs > TellEveryNs)
        {
            reading.ToldNs = context.NowNs;
            tell(reading.Asker, reading.Report(hasEnded: false));
        }

        var pauseNs = _pace.Take(bytes);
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
        tell(reading.Asker, report);
    }
}
