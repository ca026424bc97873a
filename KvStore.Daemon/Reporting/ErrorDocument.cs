using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>A request, or its part for one key, that failed.</summary>
internal static class ErrorDocument
{
    public const string Schema = "kvd.error/1";

    private static readonly Fields<(string? Node, string Reason)> s_missing = new Fields<(string? Node, string Reason)>()
        .Add("node", Shape.Text.OrNull(), missing => missing.Node, "node name")
        .Add("reason", Shape.Text, missing => missing.Reason, "why it was unavailable: down, no_answer, disk_full ...");

    /// <param name="key">Null when the request was not about one key.</param>
    /// <param name="requested">The consistency asked for; null where there is none to ask for.</param>
    public static DocumentWriter Json(byte[]? key, RequestError error, string? requested, NodeNames names)
    {
        var document = new DocumentWriter(Schema, ok: false);
        if (key is null) document.Text("key", null);
        else document.Bytes("key", key);
        document
            .Text("error", error.Code.Name())
            .Text("message", SecretMask.Hide(error.Message))
            .Text("outcome", OutcomeText(error))
            .Text("requested", requested)
            .Flag("retryable", error.Retryable)
            .List("missing", error.Missing.Select(missing => (names[missing.Node], missing.Reason)), s_missing.Write)
            .Optional("advice", SecretMask.Hide(error.Advice));
        if (error is { Code: KvError.ConditionFailed, Current: { } current }) document.Text("current_revision", current.IsNone ? null : current.ToString());
        return document;
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: false, "The failure of a request, or of one of its keys.",
        [
            new("key", Shape.Bytes.OrNull(), "the key, if the request had one"),
            new("error", Shape.Text, "stable error name"),
            new("message", Shape.Text, "human-readable message"),
            new("outcome", Shape.OneOf("not_applied", "unknown").OrNull(),
                "for a write, whether it may have taken effect"),
            new("requested", Shape.OneOf("fast", "strong", "local", "quorum", "nearest").OrNull(), "the requested consistency"),
            new("retryable", Shape.Flag, "whether a retry may succeed"),
            new("missing", s_missing.List, "replicas that were needed but unavailable"),
            new("advice", Shape.Text.OrNull(), "what to do"),
        ],
        optional: [new("current_revision", Shape.Revision.OrNull(), "with condition_failed, if known: the current revision; null if the key does not exist")]);

    public static string? OutcomeText(RequestError error) => error.Outcome == Outcome.None ? null : error.Outcome.Name();
}
