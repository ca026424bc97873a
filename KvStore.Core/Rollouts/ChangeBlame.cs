using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>Decides whether one change has made a service fail, so that an undo would help.</summary>
/// <param name="before">The verdict just before the change.</param>
/// <param name="change">What the change has written.</param>
internal sealed class ChangeBlame(RolloutVerdict before, IReadOnlyList<WatchEvent> change)
{
    /// <summary>
    /// Whether a service that was current has failed for good with its former records and exactly this change. A
    /// service that does not get its turn has not tried the change.
    /// </summary>
    public bool Explains(RolloutVerdict after)
    {
        var current = before.Services.Where(row => row.State == ServiceState.Current).ToLookup(row => row.Name);
        return after.FinalFailures.Any(failure => failure.Report.BlamesRecords
            && current[failure.Name].Any(row => FollowsFrom(row.Report, failure.Report)));
    }

    private bool FollowsFrom(ServiceReport former, ServiceReport failure)
    {
        var expected = former.Sources.Select(part => (part.Source, change
            .Where(write => part.Source.Contains(write.Key.Span))
            .Aggregate(part.Digest, (digest, write) => digest.After(write))));
        return failure.Sources.SequenceEqual(expected) && !failure.Sources.SequenceEqual(former.Sources);
    }
}
