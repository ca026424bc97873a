using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Undo;

/// <summary>Why a key cannot get its past record.</summary>
internal enum ObstacleKind
{
    /// <summary>The history does not reach back far enough.</summary>
    TooOld,

    /// <summary>The place is in a gap of a manual history.</summary>
    NotRecorded,

    /// <summary>The clocks do not tell whether a change came before the time.</summary>
    InDoubt,
    ValueNotKept,
    Expired,

    /// <summary>The key's last write is not in its manual history.</summary>
    WrittenByProgram,

    /// <summary>The key does not have the record that the plan would replace.</summary>
    Changed,
    Leased,
}

/// <summary>An obstacle of one key, in words.</summary>
/// <param name="Reason">A sentence that names the key.</param>
internal sealed record Obstacle(ObstacleKind Kind, string Reason, string Advice)
{
    public const string UseBackup = "use a backup: 'kvctl snapshot restore DIRECTORY --at TIME'";

    private const string RestoreKey = "use a backup: 'kvctl snapshot restore DIRECTORY --at TIME --key KEY --overwrite'";

    private const string UseRevision =
        "'kvctl history show KEY' lists the revisions, and 'kvctl rollback KEY --to REVISION' returns to one";

    private const string DoubtAdvice = "give another time, or a revision from 'kvctl history show KEY'. "
        + "'kvctl rollback --recorded-times' goes by the times that it lists";

    /// <summary>Whether the past record is unknown. Otherwise it only cannot be written now.</summary>
    public bool IsInHistory => Kind <= ObstacleKind.ValueNotKept;

    public static Obstacle TooOld(ReadOnlyMemory<byte> name, long completeMs) => new(
        ObstacleKind.TooOld,
        $"the history{(name.IsEmpty ? "" : $" of {Quoted(name)}")} reaches back only to {DocumentWriter.MomentText(completeMs)}",
        $"choose a later time, or {UseBackup}");

    public static Obstacle NoRevision(ReadOnlyMemory<byte> key, string version) => new(
        ObstacleKind.TooOld, $"the history of {Quoted(key)} has no revision {version}",
        "'kvctl history show KEY' lists its revisions");

    public static Obstacle NoChange(KeyHistory history) => new(
        ObstacleKind.TooOld,
        $"{Quoted(history.Key)} has no record, and no change since {DocumentWriter.MomentText(history.CompleteSinceMs)}",
        "check its spelling with 'kvctl history show --prefix PREFIX'. If it was deleted earlier, use a backup");

    public static Obstacle NoPredecessor(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.TooOld, $"the history does not show what {Quoted(key)} had before that change", RestoreKey);

    public static Obstacle NotRecorded(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.NotRecorded,
        $"only manual changes of {Quoted(key)} are recorded, and they do not show its record at that time",
        "give a revision from 'kvctl history show KEY', or use a backup: 'kvctl snapshot export DIRECTORY KEY --at TIME'");

    public static Obstacle InDoubt(ReadOnlyMemory<byte> key, RecordedChange change)
    {
        var cause = change.Doubt is null ? "the clocks differ"
            : change.MergedMs == 0 ? "the clocks have jumped"
            : "the clocks have jumped, or a node had started alone";
        return new(
            ObstacleKind.InDoubt,
            $"{cause}, so it is unknown whether the change of {Quoted(key)} "
            + $"that is dated {DocumentWriter.MomentText(change.TimeMs)} came before that time",
            DoubtAdvice);
    }

    public static Obstacle ExpiryInDoubt(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.InDoubt,
        $"the clocks have jumped, so it is unknown whether the record of {Quoted(key)} had expired by that time",
        DoubtAdvice);

    public static Obstacle ValueNotKept(ReadOnlyMemory<byte> key, RecordedChange record) => new(
        ObstacleKind.ValueNotKept,
        $"the history has not kept the value that {Quoted(key)} had then, because " + record.ValueBytes switch
        {
            0 => "it has expired",
            > RecordedChange.MaxValueBytes => $"it is above {RecordedChange.MaxValueBytes >> 10} KiB, and a program "
                + $"replaced it, the history lacked room, or the feature level was below {FeatureLevel.LargeValues}",
            _ => $"one write replaced or deleted more than {HistoryPolicy.BaselineBytesAtLevel4 >> 20} MiB of values "
                + $"({HistoryPolicy.BaselineBytes >> 20} MiB before feature level 4)",
        },
        RestoreKey);

    public static Obstacle Expired(ReadOnlyMemory<byte> key, RecordedChange? record = null) => new(
        ObstacleKind.Expired, $"the old record of {Quoted(key)} has expired by now, so it cannot return",
        record?.Value is null ? "use a backup: 'kvctl snapshot export DIRECTORY KEY --at TIME'"
        : $"'kvctl get KEY --at {record.Revision.VersionText}' prints its value, which you can put again");

    public static Obstacle WrittenByProgram(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.WrittenByProgram,
        $"a program has written {Quoted(key)} since, and a rollback leaves that write as it is", UseRevision);

    public static Obstacle Unrecorded(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.WrittenByProgram,
        $"a program has written {Quoted(key)} since, and only a backup has what it was at that time", RestoreKey);

    public static Obstacle MoreUnrecorded(ReadOnlyMemory<byte> prefix) => new(
        ObstacleKind.WrittenByProgram, $"programs have written further keys under {Quoted(prefix)}", UseBackup);

    public static Obstacle ChangedMeanwhile(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.Changed,
        $"{Quoted(key)} has changed since it was compared: stop its writer, and repeat the command", "");

    /// <param name="later">The key's last change, if that is recorded and another one.</param>
    public static Obstacle ChangedSince(ReadOnlyMemory<byte> key, RecordedChange? later) => new(
        ObstacleKind.Changed,
        $"{Quoted(key)} has changed since that command{(later is null ? "" : $", last by {later.Author}")}",
        later?.By.Stamp is { } stamp
            ? $"if that later change is wrong too, undo it first: its id is {stamp.Id}"
            : UseRevision);

    public static Obstacle Leased(ReadOnlyMemory<byte> key) => new(
        ObstacleKind.Leased, $"{Quoted(key)} has a lease, so it belongs to a running program", "stop that program first");

    public static string Quoted(ReadOnlyMemory<byte> key) => $"'{KeyText.Display(key.Span)}'";

    /// <summary>Returns the error of a command that changes nothing because of it.</summary>
    public KvException Refusal()
    {
        var code = Kind is ObstacleKind.Changed or ObstacleKind.Leased ? KvError.ConditionFailed : KvError.InvalidRequest;
        return new KvException(code, Reason) { Advice = Advice };
    }
}
