using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Undo;

/// <summary>One line of the list of `kvctl undo`.</summary>
internal static class CommandDocument
{
    public const string Schema = "kvd.command/1";

    /// <summary>Describes the field change_id in the result of a command.</summary>
    public const string IdMeaning = "the id for 'kvctl undo'; null if nothing was written, or the command has none";

    private static readonly Fields<RecordedCommand> s_fields = new Fields<RecordedCommand>()
        .Add("change_id", Shape.Text, command => command.Stamp.Id, "the id for 'kvctl undo'")
        .Add("time", Shape.Moment, command => command.TimeMs, "the time of its first change, by the cluster's clock")
        .Add("by", Shape.Text, command => $"{command.By}", "human-readable author")
        .Add("token", Shape.OptionalText, command => command.By.TokenName, "the author's token")
        .Add("message", Shape.OptionalText, command => command.By.Message ?? "", "the author's note")
        .Add("summary", Shape.Text, command => command.Summary, "human-readable description")
        .Add("prefix", Shape.Bytes, command => command.Prefix, "the common prefix of the found keys")
        .Add("keys", Shape.Integer, command => command.Stamp.Keys, "how many keys it was going to write")
        .Add("found_keys", Shape.Integer, command => command.Found, "how many of them the history has under the prefix")
        .Add("deleted", Shape.Count, command => command.Deletes, "how many found keys the command deleted");

    public static DocumentWriter Json(RecordedCommand command) => s_fields.Json(Schema, command);

    public static string JsonSchema() => s_fields.JsonSchema(Schema,
        "A recorded command that changed keys, such as a 'kvctl sync'.");
}
