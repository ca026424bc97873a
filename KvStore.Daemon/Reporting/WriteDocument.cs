using System.Globalization;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>An operation that was applied.</summary>
internal static class WriteDocument
{
    public const string Schema = "kvd.write/1";

    /// <param name="elapsedUs">The latency of the request, in microseconds.</param>
    /// <param name="id">The idempotency ID that the caller gave.</param>
    /// <param name="withPrevious">Whether the operation asked for the old value.</param>
    public static DocumentWriter Json(
        ReadOnlySpan<byte> key, WriteKind kind, in WriteResult result, NodeNames names, long elapsedUs, IdempotencyId id = default, bool withPrevious = false)
    {
        var document = new DocumentWriter(Schema, ok: true)
            .Bytes("key", key)
            .Text("outcome", result.Outcome.Name())
            .Text("requested", result.Requested.Name())
            .Text("achieved", result.Achieved.Name())
            .Revision(result.Revision)
            .Number("partition", result.Partition)
            .Text("primary", names[result.Primary])
            .Texts("acked_by", names.All(result.AckedBy.ToArray()))
            .Flag("detached", result.Detached)
            .Text("request_id", id.IsNone ? null : id.ToString())
            .Number("elapsed_us", elapsedUs);

        // The operations of a batch share one flag, but each has its own previous value.
        if (kind == WriteKind.Delete) document.Flag("existed", withPrevious ? result.Previous is not null : result.Existed);
        if (result.Sum is { } sum) document.Text("sum", sum.ToString(CultureInfo.InvariantCulture));
        return withPrevious ? document.BytesOrNull("previous", result.Previous) : document;
    }

    /// <param name="namesKey">The line begins with the key, because there are several.</param>
    public static string Text(ReadOnlySpan<byte> key, WriteKind kind, in WriteResult result, NodeNames names, bool namesKey)
    {
        if (kind == WriteKind.Add) return HumanText.Invariant($"{result.Sum}\n");
        var what = kind != WriteKind.Delete ? "applied" : result.Existed ? "deleted" : "was absent";
        var where = string.Join(" ", names.All(result.AckedBy.ToArray()));
        var detached = result.Detached ? ", detached" : "";
        var head = namesKey ? $"{KeyText.Display(key)}: " : "";
        var sum = result.Sum is null ? "" : HumanText.Invariant($", sum {result.Sum}");
        return $"{head}{what} ({result.Achieved.Name()}{detached}, on {where}) revision {result.Revision}{sum}\n";
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true,
        "An operation that was applied: a put, a delete, an add, a change of the expiry or a check.",
        [
            RecordFields.Key,
            new("outcome", Shape.OneOf("applied"), "outcome of the write"),
            new("requested", Shape.OneOf("fast", "strong"), "the requested consistency"),
            new("achieved", Shape.OneOf("fast", "strong"), "the achieved consistency"),
            .. RecordFields.RevisionFields("the write"),
            new("partition", Shape.Integer, "the partition that holds the key"),
            new("primary", Shape.Text.OrNull(), "the node that sequenced the write; null if it was detached"),
            new("acked_by", Shape.List(Shape.Text), "the nodes that held it durably when it was acknowledged"),
            new("detached", Shape.Flag, "accepted without a reachable primary; reconciled later"),
            new("request_id", Shape.Text.OrNull(), "the idempotency id sent with it"),
            new("elapsed_us", Shape.Integer, "request latency in microseconds"),
        ],
        optional:
        [
            new("existed", Shape.Flag, "deletes only: whether the key existed; in a batch without print_old, whether any deleted key did"),
            new("sum", Shape.Pattern("^-?[0-9]+$"), "adds only: the new value; from 'kvctl outcome', that of the write's first add"),
            new("previous", Shape.Bytes.OrNull(), "with --print-old: the value before the operation; null if there was none"),
            TraceDocument.Field,
        ]);
}
