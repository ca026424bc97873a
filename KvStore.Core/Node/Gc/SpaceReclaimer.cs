using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;

namespace KvStore.Core.Node.Gc;

/// <summary>Gives disk space back when it is short, or when much of it is dead.</summary>
/// <remarks>
/// Writes are what advances log time, fills memtables and starts compactions. A full disk refuses them, so deleted and
/// expired records would keep their space for ever. A round therefore takes these three steps itself, a second apart.
/// A quiet store lacks writes too. There, a <see cref="DeadSpacePolicy"/> decides on each step.
/// </remarks>
internal sealed class SpaceReclaimer(NodeContext context, ReplicaMap replicaMap)
{
    private const long ShortestPauseNs = 5 * NodeServices.SecondNs;

    /// <summary>A round rewrites all tables. With this pause, rounds write at most 20 MB a second on average.</summary>
    private const long PauseNsPerByte = 50;

    /// <summary>Without new deletions, only an expiry can free space. The pause then doubles up to so many times.</summary>
    private const int MaxDoublings = 7;

    private readonly DeadSpacePolicy _policy = new(Math.Min(8 << 20, context.Options.MemTableBytes / 8));
    private readonly Queue<Action> _steps = [];
    private long? _lastRoundNs;
    private ulong _deletions;
    private int _doublings;

    public void Register(NodeServices services)
    {
        var roundNs = context.Options.GcHorizonIntervalMs * 1_000_000L;
        services.Every(NodeServices.SecondNs, Tick);
        services.Every(roundNs, ReclaimDeadSpace, delayNs: roundNs / 2);
    }

    private void ReclaimDeadSpace()
    {
        var storage = context.Storage();
        if (storage.IsCompactingAll) return;
        var work = storage.LacksSpace ? default : _policy.Next(storage.Space.Estimate);
        if (work.AdvancesLogTime) AdvanceLogTime();
        if (work.Flushes) storage.RequestFlush();
        if (work.Compacts) storage.CompactAll();
        else storage.SampleSpace(context.Clock.IsAgreed ? context.Clock.WallMs : 0);
    }

    private void Tick()
    {
        var storage = context.Storage();
        if (!storage.LacksSpace || !storage.TakesDeletions)
        {
            _steps.Clear();
            _doublings = 0;
            return;
        }

        if (_steps.Count == 0) PlanRound();
        if (_steps.TryDequeue(out var step)) step();
    }

    private void PlanRound()
    {
        var storage = context.Storage();
        var deletions = replicaMap.All.Aggregate(0UL, (sum, held) => sum + held.Store.NewestPerishable.Value);
        if (deletions != _deletions) _doublings = 0;
        var pauseNs = (ShortestPauseNs + (storage.ReadStatistics().DataBytes * PauseNsPerByte)) << _doublings;
        if (context.NowNs - _lastRoundNs < pauseNs) return;

        _lastRoundNs = context.NowNs;
        _deletions = deletions;
        _doublings = Math.Min(_doublings + 1, MaxDoublings);
        _steps.Enqueue(AdvanceLogTime);
        _steps.Enqueue(() => storage.RequestFlush());
        _steps.Enqueue(storage.CompactAll);
    }

    /// <summary>Proposes a <see cref="NoOpEntry"/> in each partition that this node leads.</summary>
    private void AdvanceLogTime()
    {
        foreach (var held in replicaMap.All) held.Post(static replica => replica.ProposeCleanup(new byte[EntryHeader.Size]));
    }
}
