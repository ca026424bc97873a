using KvStore.Tests.Daemon.Api;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the reads that HTTP waits share, and in the copies that clients build from changes.</summary>
internal static class SharedWaitBugs
{
    private const string NotOlder = "an answer comes from a read that began after its request";
    private const string NotAsleep = "no wait sleeps through a change";
    private const string Arrival = "wait.ReadsBefore = _begunReads;";
    private const string Unchanged = "wait.DueMs <= nowMs && isCurrent && HasRead(wait)";

    public static IReadOnlyList<PlantedBug> All =>
    [
        Told("wait-answered-from-cache", NotOlder, Unchanged, $"({Unchanged}) || (Tag is not null && !wait.Knows(Tag))"),
        Told("wait-joins-running-read", NotOlder, Arrival, "wait.ReadsBefore = _begunReads - (_running is null ? 0 : 1);"),
        Told("wait-ends-without-read", NotOlder, Unchanged, "wait.DueMs <= nowMs && isCurrent"),
        Told("wait-reads-before-watch", NotAsleep, "_isWatching = true;", "if (!_isWatching) { _isWatching = true; return; }"),
        Told("wait-drops-signal", NotAsleep, "_signals++;", "if (_running is not null) return;"),
        Told("wait-ignores-expiry", NotAsleep, "expiresAtMs ?? Never", "Never"),
        new("copy-shown-within-listing", "a copy has whole batches", new PlantedEdit(
            "KvStore.Protocol/Client/Watching/ChangesRound.cs",
            "_positions.Values.All(position => position is { Feed: not 0, IsListing: false })",
            "_positions.Values.All(position => position.Feed != 0)"))
        {
            Story = nameof(WholeBatchSeedsTests.No_page_and_no_copy_shows_half_a_batch),
        },
    ];

    private static PlantedBug Told(string name, string breaks, string right, string wrong) =>
        new(name, breaks, new PlantedEdit("KvStore.Daemon/Api/Waits/WaitSet.cs", right, wrong))
        {
            Story = nameof(WaitSetTests.No_answer_is_older_than_its_request_and_no_wait_sleeps_through_a_change),
        };
}
