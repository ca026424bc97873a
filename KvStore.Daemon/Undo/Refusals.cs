using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Undo;

/// <summary>The errors of a whole plan. Each says what was found.</summary>
internal static class Refusals
{
    private const int NamedCommands = 5;

    public static KvException Of(Obstacle obstacle, CommandList? commands)
    {
        var rows = CommandRow.Folded(commands?.NewestFirst ?? []).Take(NamedCommands);
        var lines = string.Concat(rows.Select(row => $"\n    {row.Command}{row.Note}"));
        var undo = lines == "" ? "" : $"\n  'kvctl undo ID' reverts one command. The newest since that time are:{lines}";
        return (obstacle with { Reason = $"{obstacle.Reason}. Nothing was changed", Advice = obstacle.Advice + undo }).Refusal();
    }

    public static RecordedCommand OnlyOf(List<RecordedCommand> commands, string id, byte[] prefix) => commands switch
    {
        [var only] when only.Found <= only.Stamp.Keys => only,
        [] => throw new KvException(KvError.InvalidRequest, $"found no change with the id {id}{Under(prefix)}. Nothing was changed")
        {
            Advice = "check that this is the command's cluster and prefix: 'kvctl undo' lists the ids. "
                + $"If the history has dropped the command, {Obstacle.UseBackup}",
        },
        _ => throw new KvException(KvError.InvalidRequest, $"several commands have used the id {id}. Nothing was changed")
        {
            Advice = string.Concat(commands.Take(NamedCommands).Select(command => $"{command}\n  "))
                + $"choose one {ChoiceAmong(commands)}, or use 'kvctl rollback'",
        },
    };

    public static Obstacle Lacking(int found, RecordedCommand command, byte[] prefix) => new(
        ObstacleKind.TooOld,
        $"found {HumanText.Count(found)} of {HumanText.Count(command.Stamp.Keys)} keys of the command{Under(prefix)}",
        $"the others {(prefix.Length > 0 ? "are outside this prefix, " : "")}were not changed, "
        + "are fast writes that are not merged yet, or have left the history");

    private static string ChoiceAmong(List<RecordedCommand> commands) => commands.Count == 1
        ? "by a longer prefix"
        : string.Join(
            " or ", commands.Take(NamedCommands).Select(one => $"with --by {RecordedCommand.NameOf(one.By)}"));

    private static string Under(byte[] prefix) => prefix.Length == 0 ? "" : $" under {Obstacle.Quoted(prefix)}";

    public static KvException NotCovered(byte[] prefix) =>
        new(KvError.InvalidRequest, $"not all keys{Under(prefix)} have a history")
        {
            Advice = "give a prefix from 'kvctl history list', or a longer one",
        };

    public static KvException NothingRecorded(byte[] prefix) =>
        new(KvError.NotFound, $"no manual change{Under(prefix)} is recorded since then, so nothing was changed")
        {
            Advice = "check the prefix and the time. Large imports and the writes of programs have no history here: "
                + "use a backup, 'kvctl snapshot restore DIRECTORY --at TIME --prefix PREFIX --overwrite'",
        };

    public static KvException NothingRecorded(KeyHistory history) =>
        new(KvError.NotFound, $"no manual change of {Obstacle.Quoted(history.Key)} is recorded, and those of programs have no history")
        {
            Advice = KeyHistoryReader.EnableAdvice,
        };
}
