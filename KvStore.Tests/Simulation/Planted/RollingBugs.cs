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

    private const string IsDone = "_state.Run is RunPhase.Passed or RunPhase.Standby && RunsWith(Latest) && IsCurrent";
    private const string MayStop = "IsGranted && need == TurnNeed.Take";
    private const string Deletes = "_need == TurnNeed.Release && IsOwn";
    private const string Inherits = "holder.Precedes(self)";
    private const string Consume = "IsGranted = false;";
    private const string Forget = "(_writeAt, _waitsSince) = (null, null);";
    private const string Notes = "Planted.NotesOf(this)";
    private const string NoteGrant = $"if (IsGranted) {Notes}.Add(\"granted\"); {Consume}";

    public static IReadOnlyList<PlantedBug> All =>
    [
        Told("turn-expires", OneDown, Turn, "(isFree || IsOwn)",
            "isFree || IsOwn || (_seen is not null && now - _waitsSince > TimeSpan.FromSeconds(15))"),
        Told("turn-ends-on-copy", OneDown, Choice, IsDone,
            "_state.Run is RunPhase.Passed && Latest is not null && IsCurrent"),
        Told("turn-ends-before-trial", OneDown, Choice, IsDone, "!_state.IsStopping && RunsWith(Latest) && IsCurrent"),
        Told("turn-ends-while-stale", OneDown, Choice, IsDone, "_state.Run is RunPhase.Passed && RunsWith(Latest)"),
        Told("turn-ends-on-stop", OneDown, Choice, IsDone, $"_state.IsStopping || ({IsDone})"),
        Told("turn-needs-current", Arrives, Choice, IsDone, $"{IsDone} && Latest!.KeptPrefix is null"),
        Told("turn-trusts-watch", OneDown, Turn, MayStop, "(IsGranted || IsOwn) && need == TurnNeed.Take"),
        Told("turn-written-once", OneDown, Turn, MayStop, $"(IsGranted || {Notes}.Count > 0) && need == TurnNeed.Take",
            new PlantedEdit(Turn, Consume, $"if (need == TurnNeed.Release) {Notes}.Clear(); {NoteGrant}")),
        Told("turn-deleted-blindly", OneDown, Turn,
            "new WriteOperation(_writing.Value, key, value, Condition: unchanged)",
            "new WriteOperation(_writing.Value, key, value, Condition: puts ? unchanged : default)"),
        Told("late-turn-stays", Arrives, Turn, Deletes,
            $"{Deletes} && (_seen!.Holder!.Process.Id != self.Process.Id || {Notes}.Count > 0)",
            new PlantedEdit(Turn, Consume, $"if (_writing == WriteKind.Delete) {Notes}.Clear(); {NoteGrant}")),
        Told("turn-not-inherited", Arrives, Turn, Inherits, "self is null"),
        Told("turn-inherited-once", Arrives, Turn, Inherits, $"{Inherits} && {Notes}.Contains($\"{{_seen.Revision}}\")",
            new PlantedEdit(Turn, Forget, $"if ({Notes}.Count == 0) {Notes}.Add($\"{{record?.Revision}}\"); {Forget}")),
        Told("turn-inherited-by-name", OneDown, Record, "SentMs < next.Process.StartedMs", "SentMs >= 0"),
        Told("copy-left-without-turn", OneDown, Choice, "_state.Run == RunPhase.Failing",
            "_state.Run is RunPhase.Failing || (!_state.IsStopping "
                + "&& _run is { Before: null, Values.IsWatched: false } && !RunsWith(Wanted))"),
        Told("trial-without-check", OneDown, Choice, "_state.Run == RunPhase.Checking && !HasCheck",
            "_state.Run == RunPhase.Checking"),
        Told("one-crash-rejects", Arrives, Choice, "count < Attempts", "count < 1"),
        Told("undo-for-missing-turn", "no good change is undone", "KvStore.Protocol/Services/ChangeBlame.cs",
            "!failure.Report.Has(ServiceMarks.AwaitsTurn)", "failure is not null"),
    ];

    private static PlantedBug Told(
        string name, string breaks, string file, string right, string wrong, params PlantedEdit[] more) =>
        new(name, breaks, [new PlantedEdit(file, right, wrong), .. more])
        {
            Story = nameof(FleetModelTests.A_change_stops_one_instance_at_a_time_and_a_bad_one_reaches_only_one),
        };
}
