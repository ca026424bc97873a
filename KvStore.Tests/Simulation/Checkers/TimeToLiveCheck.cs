using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// While most clocks are right: no client is shown a record after its time, and until then a quorum read finds it, if nothing else was done to its
/// key. Where one clock jumps, that is exact to what nodes may differ by, except in a <see cref="ClockTie"/>.
/// </summary>
internal sealed class TimeToLiveCheck : IHistoryCheck
{
    private const long NsPerMs = 1_000_000;

    /// <summary>Expiry is kept in whole milliseconds.</summary>
    private const long SlackNs = 2 * NsPerMs;

    /// <summary>See <see cref="ObservedHistory.Ties"/>.</summary>
    private const long SampleNs = 10 * NsPerMs;

    public string Name => "time-to-live";

    public IEnumerable<string> Check(ObservedHistory history)
    {
        if (history.ClockErrorMs is not { } errorMs) yield break;

        // The writer's clock may have been wrong one way, and the reader's the other.
        var slackNs = SlackNs + (2 * errorMs * NsPerMs);
        var writers = history.Writes.Where(w => w is { Expires: true, IsApplied: true, Value: not null }).ToLookup(w => w.Key);
        foreach (var read in history.Reads)
        {
            // Without a bound, the replica had received nothing from a primary since its start. It may know only its own clock, and that may be the wrong one.
            var knowsTime = errorMs == 0 || read.IsQuorum || read.StalenessMs is not null;
            foreach (var write in writers[read.Key])
            {
                if (read.Value == write.Value && knowsTime && read.InvokedNs > write.CompletedNs + TtlNs(write) + LateNs(write, history) + slackNs)
                    yield return $"shown after its time:\n  {write}\n  {read}";
                if (read is { Value: null, IsQuorum: true } && MustBeThere(write, read, history, slackNs))
                    yield return $"gone before its time:\n  {write}\n  {read}";
            }
        }
    }

    /// <summary>How much later the record may expire, because the node that took the write was in a tie then.</summary>
    private static long LateNs(ObservedWrite write, ObservedHistory history) => history.Ties
        .Where(tie => tie.Node == write.Revision.Node && tie.AtNs >= write.InvokedNs - SampleNs && tie.AtNs <= write.CompletedNs)
        .Select(tie => tie.LateMs * NsPerMs).DefaultIfEmpty().Max();

    private static bool MustBeThere(ObservedWrite write, ObservedRead read, ObservedHistory history, long slackNs) =>
        read.InvokedNs > write.CompletedNs && read.CompletedNs < write.InvokedNs + TtlNs(write) - slackNs
        && (write.IsStrong || history.IsCommitted(write))
        && !history.WritesByKey[write.Key].Any(w => w != write && w.InvokedNs <= read.CompletedNs && MayFollow(w, write));

    /// <summary>One of unknown outcome may still be in flight, however long ago its client gave it up.</summary>
    private static bool MayFollow(ObservedWrite other, ObservedWrite write) =>
        other.Outcome == Outcome.Unknown || (other.IsApplied && other.CompletedNs >= write.InvokedNs);

    private static long TtlNs(ObservedWrite write) => (long)write.TtlMs * NsPerMs;
}
