namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes on the way of a request: routing, reads, the staleness bound.</summary>
internal static class RequestBugs
{
    private const string GatheredGet = "KvStore.Core/Node/Requests/Data/GatheredGet.cs";
    private const string Scans = "KvStore.Core/Node/Requests/Data/ScanCursor.cs";
    private const string Leaders = "KvStore.Core/Node/Cluster/Leadership/LeaderTable.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("resend-after-break", "a write that may have been taken is not sent again",
            new PlantedEdit(
                "KvStore.Core/Node/Requests/Routing/Forwarder.cs",
                "pending.Request.OnAttempt(Outcome.Unknown);\n        if (pending.Request.IsWrite) pending.Request.OnLost(KvError.Unavailable, "
                    + "\"the connection to the primary broke before it answered\");\n        else coordinator.WaitForPrimary(pending.Request);",
                "coordinator.WaitForPrimary(pending.Request);")),
        new("logged-write-refused", "a write that is refused as overloaded is never applied",
            new PlantedEdit(
                "KvStore.Core/Node/Requests/Routing/RoutedEntry.cs",
                "OnLost(KvError.DeadlineExceeded, \"the primary logged the write, but no majority confirmed it in time\");",
                "End(Failure.Refusal(KvError.Overloaded, \"the write has waited too long\", true, Partition));"))
        {
            SeedRange = Floods.FloodPlan.FirstSeed,
        },
        new("at-least-unheeded", "a read of at least a revision waits for it",
            new PlantedEdit(
                "KvStore.Core/Node/Requests/Data/LocalReads.cs", "atLeast.IsNone || held.Store.Applied.Index >= new LogIndex(atLeast.Index)", "true")),
        new("staleness-by-heartbeat-age", "the bound counts what is applied, not the age of a heartbeat",
            new PlantedEdit(
                Leaders, "status.Staleness.Attest(claim.Term, claim.LastIndex, echoNs, seen.DurableTerm, seen.Applied);",
                "status.Staleness.Confirm(context.Clock.BootTimeNs);")),
        new("staleness-by-commit", "the bound covers fast writes, which are acknowledged before they are committed",
            new PlantedEdit(
                Leaders, "new LeaderClaim(status.Id, seen.Term, seen.LastIndex, seen.Commit)",
                "new LeaderClaim(status.Id, seen.Term, seen.Commit, seen.Commit)"))
        {
            Story = "NearestReadTests",
        },
        new("expired-is-shown", "a record is absent from its expiry on",
            new PlantedEdit("KvStore.Core/Node/Requests/Data/LocalReads.cs", "!info.IsDead(nowMs)", "!info.IsTombstone")),
        new("expires-early", "a record is present until its expiry",
            new PlantedEdit("KvStore.Core/Node/Requests/Data/LocalReads.cs", "!info.IsDead(nowMs)",
                "!info.IsDead(nowMs + 3_000)")),
        new("quorum-reads-overlay", "a quorum read sees what is committed",
            new PlantedEdit("KvStore.Core/Node/Requests/Data/LocalReads.cs", "consistency is not ReadConsistency.Quorum", "true")),
        new("gathered-by-arrival", "the answers of a get of several keys are in the order of the keys",
            new PlantedEdit(
                GatheredGet,
                "ResultsOf(places, answer)",
                "Enumerable.Reverse(ResultsOf(places, answer)).ToArray()")),
        new("gathered-at-least-forgotten", "each key of a get has its own revision that it must not be older than",
            new PlantedEdit("KvStore.Core/Node/Requests/Data/GetShare.cs", "_coordinator.Reads.CanAnswer(view.Consistency, partition, key.AtLeast)",
                "_coordinator.Reads.CanAnswer(view.Consistency, partition, default)"))
        {
            Story = "ParkedPrimaryTests",
        },
        new("cursor-repeats", "a page begins after the last key of the page before",
            new PlantedEdit(Scans, "start = [.. cursor[HeadSize..], 0];", "start = [.. cursor[HeadSize..]];")),
        new("cursor-skips", "a page leaves out no key after the last one of the page before",
            new PlantedEdit(Scans, "start = [.. cursor[HeadSize..], 0];",
                "start = ScanRange.Of(scan with { Prefix = cursor[HeadSize..].ToArray(), Start = default }, default).End;")),
    ];
}
