using KvStore.Tests.Daemon.Ctl.Services;
using KvStore.Tests.Daemon.Ctl.Services.Fleet;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the turns of a rollout, in its checks and in its undo.</summary>
internal static class RollingBugs
{
    private const string OneDown = "a change stops one instance at a time, and a bad one only one";
    private const string Arrives = "good values reach all instances";
    private const string Turn = "KvStore.Daemon/Ctl/Services/Turns/Turn.cs";
    private const string Record = "KvStore.Daemon/Ctl/Shared/Rollouts/TurnRecord.cs";
    private const string Choice = "KvStore.Daemon/Ctl/Services/Exec/ValueChoice.cs";

    private const string IsDone = "IsDone && (RunsWith(Latest) || Yields) && IsCurrent";
    private const string MayStop = "_isGranted && need == TurnNeed.Take";
    private const string Deletes = "_need == TurnNeed.Release && IsOwn";
    private const string Inherits = "holder.Precedes(self)";
    private const string Consume = "_isGranted = false;";
    private const string Notes = "Planted.NotesOf(this)";
    private const string NoteGrant = $"if (_isGranted) {Notes}.Add(\"granted\"); {Consume}";

    public static IReadOnlyList<PlantedBug> All =>
    [
        Told("turn-expires", OneDown, Turn, "(isFree || IsOwn)",
            "isFree || IsOwn || (_seen is not null && now - _waitsSince > TimeSpan.FromSeconds(15))"),
        Told("turn-ends-on-copy", OneDown, Choice, IsDone,
            "IsDone && Latest is not null && IsCurrent"),
        Told("turn-ends-before-trial", OneDown, Choice, IsDone,
            "LivePhase is not null && RunsWith(Latest) && IsCurrent"),
        Told("turn-ends-while-stale", OneDown, Choice, IsDone, "IsDone && RunsWith(Latest)") with
        {
            Story = nameof(ValueChoiceTests.A_turn_ends_only_with_values_that_are_known_to_be_the_latest),
        },
        Told("turn-ends-on-stop", OneDown, Choice, IsDone, $"LivePhase is null || ({IsDone})"),
        Told("turn-needs-current", Arrives, Choice, IsDone, $"{IsDone} && Latest!.KeptPrefix is null"),
        Told("turn-trusts-watch", OneDown, Turn, MayStop, "(_isGranted || IsOwn) && need == TurnNeed.Take"),
        Told("turn-written-once", OneDown, Turn, MayStop, $"(_isGranted || {Notes}.Count > 0) && need == TurnNeed.Take",
            new PlantedEdit(Turn, Consume, $"if (need == TurnNeed.Release) {Notes}.Clear(); {NoteGrant}")),
        Told("turn-deleted-blindly", OneDown, Turn,
            "new WriteOperation(_writing.Value, key, value, Condition: unchanged)",
            "new WriteOperation(_writing.Value, key, value, Condition: puts ? unchanged : default)"),
        Told("late-turn-stays", Arrives, Turn, Deletes,
            $"{Deletes} && (_seen!.Holder!.Process.Id != self.Process.Id || {Notes}.Count > 0)",
            new PlantedEdit(Turn, Consume, $"if (_writing == WriteKind.Delete) {Notes}.Clear(); {NoteGrant}")),
        Told("turn-not-inherited", Arrives, Turn, Inherits, "self is null"),
        Told("turn-inherited-by-name", OneDown, Record, "SentMs < next.Process.StartedMs", "SentMs >= 0"),
        Told("copy-left-without-turn", OneDown, Choice, "mayRestart && WantsRestart",
            "(mayRestart || _run is { Before: null, Values.IsWatched: false }) && WantsRestart"),
        Told("turn-ends-after-short-trial", OneDown, Choice,
            "!_run!.MayInherit || _run.IsProvenElsewhere || HasLasted", "_run is not null"),
        Told("stop-without-reading", OneDown, Turn, "if (isApplied && _writing == WriteKind.Put) return true;",
            "if (isApplied && _writing == WriteKind.Put) { OnRead(true, now); return false; }"),
        Told("one-crash-rejects", Arrives, "KvStore.Daemon/Ctl/Services/Exec/Attempts.cs", "isCrash ? 0 : Allowed",
            "isCrash ? Allowed : Allowed"),
        Told("undo-for-missing-turn", "no good change is undone", "KvStore.Protocol/Services/ServiceReport.cs",
            "!Has(ServiceMarks.AwaitsTurn | ServiceMarks.HasCopyFailed)", "!Has(ServiceMarks.HasCopyFailed)"),
    ];

    private static PlantedBug Told(
        string name, string breaks, string file, string right, string wrong, params PlantedEdit[] more) =>
        new(name, breaks, [new PlantedEdit(file, right, wrong), .. more])
        {
            Story = nameof(FleetModelTests.A_change_stops_one_instance_at_a_time_and_a_bad_one_reaches_only_one),
        };
}
