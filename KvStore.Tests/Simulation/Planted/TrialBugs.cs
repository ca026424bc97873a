using KvStore.Tests.Daemon.Ctl.Services;
using KvStore.Tests.Daemon.Ctl.Services.Fleet;
using KvStore.Tests.Daemon.Listeners;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the default turn of a service, in its trial, and in its way back.</summary>
internal static class TrialBugs
{
    private const string Services = "KvStore.Daemon/Ctl/Services";
    private const string Choice = $"{Services}/Exec/ValueChoice.cs", Trial = $"{Services}/Exec/Trial.cs";
    private const string Turn = $"{Services}/Turns/Turn.cs", Writes = "KvStore.Daemon/Listeners/TurnWrites.cs";
    private const string OnlyOne = "a bad change reaches one instance", Good = "a good change is confirmed";
    private const string Recovers = "each instance recovers from a bad change";

    private const string Deploys =
        nameof(FleetModelTests.A_good_change_is_confirmed_and_all_instances_recover_from_a_bad_one);

    public static IReadOnlyList<PlantedBug> All =>
    [
        Told("turns-are-optional", OnlyOne, $"{Services}/Turns/RollingOption.cs", "if (isOff) return null;",
            "if (isOff || word is null) return null;", nameof(RollingOptionTests)),
        Told("turn-of-any-prefix", "a token uses only its own turns", Writes,
            "token.Covers(TurnKey.PrefixOf(key), writes: false)", "key.Length > 0", nameof(TurnWritesTests)),
        Told("turns-fill-the-disk", "a reader stores only a few turns", Writes, "used.Count < KeysPerToken",
            "used.Count >= 0", nameof(TurnWritesTests)),
        Told("old-nodes-block-changes", Good, Turn, "_isWaived && need is TurnNeed.Take or TurnNeed.Later",
            "_isWaived && need < 0", nameof(TurnTests)),
        Told("container-takes-the-turn", OnlyOne, Turn, "writer.IsVisibleTo(self)", "writer is not null"),
        Told("no-values-in-memory", Recovers, Choice, "(Saved, _run.HasSaved) = (good, true);",
            "(Saved, _run.HasSaved) = (Saved is null ? null : good, Saved is not null);"),
        Told("redirect-is-health", "only a 2xx passes a check", $"{Services}/Checks/HttpCheck.cs",
            "response.IsSuccessStatusCode", "(int)response.StatusCode < 400", nameof(HttpCheckTests)),
        Told("start-counts-as-trial", OnlyOne, Trial, "(Phase, Since) = (RunPhase.Trial, now);",
            "Phase = RunPhase.Trial;"),
        Told("trial-ends-without-check", OnlyOne, Trial, "_checks is null && Served >= Length", "Served >= Length"),
        Told("slow-start-fails", Good, Choice, "(Margin * StartTime) ?? (UnknownStartTrials * trial)",
            "StartTime ?? (UnknownStartTrials * trial)"),
        Told("brief-outage-fails", Good, Trial, "_checkedAt - _healthyAt >= Patience",
            "StartTime is not null || _checkedAt - _healthyAt >= Patience"),
        Told("failed-check-is-retried", "a failed check is final", $"{Services}/Exec/Attempts.cs",
            "isCrash ? 0 : Allowed", "isCrash ? 0 : 1"),
        Told("check-stops-only-values", "no check stops the only values", Choice,
            "_run?.Trial.Phase == RunPhase.Failed && HasOtherValues", "_run?.Trial.Phase == RunPhase.Failed",
            nameof(ValueChoiceTests)),
        Told("checks-end-with-trial", "a service that fails its check is not confirmed", Trial,
            "Phase >= RunPhase.Starting && !IsOver", "Phase is >= RunPhase.Starting and < RunPhase.Passed && !IsOver"),
        Told("first-trial-is-short", OnlyOne, Choice, "isChange ? Margin * trial : trial", "isChange ? trial : trial"),
        Told("each-trial-is-long", Good, Choice, "others.HaveLastedWith(digests)", "digests is null"),
        Told("late-crash-is-final", Recovers, Choice, "_run!.Trial.Served < s_probation",
            "_run!.Trial.Served < TimeSpan.Zero"),
        Told("sickness-spreads", "a rollout pauses while an instance is sick", Turn,
            "_need == TurnNeed.Block && isFree", "_need < 0"),
        Told("busy-prefix-starves", "changes reach all instances", Choice,
            "others?.AwaitTurn == true", "others is null"),
    ];

    private static PlantedBug Told(
        string name, string breaks, string file, string right, string wrong, string story = Deploys) =>
        new(name, breaks, new PlantedEdit(file, right, wrong)) { Story = story };
}
