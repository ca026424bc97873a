using KvStore.Core.Storage.Compaction;

namespace KvStore.Core.Node.Gc;

/// <summary>Decides in each round of garbage collection what a node with enough disk space does about dead bytes.</summary>
/// <param name="minDeadBytes">Less dead space is left alone.</param>
internal sealed class DeadSpacePolicy(long minDeadBytes)
{
    /// <summary>A full compaction then writes at most two bytes for each that it frees.</summary>
    private const double MaxDeadShare = 1.0 / 3;

    /// <summary>Under load, the usual compactions free the space within so many rounds.</summary>
    private const int MinRounds = 3;

    /// <summary>While full compactions do not help, their distance doubles up to this: by default eight hours.</summary>
    private const int MaxRounds = 48;

    /// <summary>Only a flush shows that small values have replaced large ones. By default, this is six hours.</summary>
    private const int RoundsPerFlush = 36;

    private long _round;
    private int _waitedRounds;
    private int _neededRounds = MinRounds;

    public Work Next(SpaceEstimate? estimate)
    {
        var isFlushDue = ++_round % RoundsPerFlush == 0;
        if (estimate is null || !IsTooMuch(estimate.ReclaimableShare, estimate))
        {
            (_waitedRounds, _neededRounds) = (0, MinRounds);
        }
        else if (++_waitedRounds >= _neededRounds)
        {
            (_waitedRounds, _neededRounds) = (0, Math.Min(MaxRounds, 2 * _neededRounds));
            return new Work(AdvancesLogTime: false, isFlushDue, Compacts: true);
        }

        var awaitsLogTime = estimate is not null && IsTooMuch(estimate.DeadShare, estimate) && estimate.DeadShare > estimate.ReclaimableShare;
        return new Work(awaitsLogTime, isFlushDue || awaitsLogTime, Compacts: false);
    }

    private bool IsTooMuch(double share, SpaceEstimate estimate) => share > MaxDeadShare && share * estimate.TableBytes > minDeadBytes;

    public readonly record struct Work(bool AdvancesLogTime, bool Flushes, bool Compacts);
}
