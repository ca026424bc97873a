using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Documents;

/// <summary>A fast write that was discarded in a conflict with another write to its key.</summary>
internal static class ConflictDocument
{
    public const string Schema = "kvd.conflict/1";

    /// <summary>The length at which the text output truncates a value.</summary>
    private const int MaxShownBytes = 200;

    private static readonly Fields<(string Id, Conflict Write, NodeNames Names)> s_fields =
        new Fields<(string Id, Conflict Write, NodeNames Names)>()
        .Add("conflict", Shape.Text, lost => lost.Id, "conflict ID, for 'kvctl conflicts'")
        .Add("key", Shape.Bytes, lost => lost.Write.Key, "the key")
        .Add("reason", Shape.Word<ConflictReason>(WordOf, ConflictReason.None), lost => lost.Write.Reason,
            "why the write was discarded")
        .Add("node", Shape.Text.OrNull(), lost => lost.Names[lost.Write.Node], "the node that accepted the write")
        .Add("written_at", Shape.Moment, lost => WireRevision.MsOf(lost.Write.Ticks),
            "when the node accepted the write")
        .Add("deletion", Shape.Flag, lost => lost.Write.IsDeletion, "whether the write was a delete")
        .Add("expires_at", Shape.OptionalMoment, lost => lost.Write.ExpiresAtMs,
            "when the discarded value expires; null: never")
        .Include(RecordFields.RevisionFields("the write that won"), lost => lost.Write.Winner);

    /// <param name="now">What the key has now. Null in a list, which has no values.</param>
    public static DocumentWriter Json(KeptConflict kept, NodeNames names, ReadResult? now = null)
    {
        var conflict = kept.Conflict;
        var document = s_fields.Json(Schema, (kept.Id.ToString(), conflict, names));
        if (now is not { } found) return document;
        _ = conflict.IsDeletion ? document.Text("value", null) : document.Bytes("value", conflict.Value.Span);
        return found.Found ? document.Bytes("present", found.Value.Span) : document.Text("present", null);
    }

    public static string Table(IReadOnlyCollection<KeptConflict> all, NodeNames names)
    {
        if (all.Count == 0) return "No conflicts in the last 30 days.\n";
        var table = new TextTable("ID", "KEY", "REASON", "NODE", "WRITTEN");
        foreach (var (id, conflict) in all)
            table.Add(id.ToString(), KeyText.Display(conflict.Key.Span), WordOf(conflict.Reason), names[conflict.Node] ?? "", WrittenAt(conflict));
        return $"{table}";
    }

    public static string Text(KeptConflict kept, NodeNames names, in ReadResult now)
    {
        var conflict = kept.Conflict;
        var why = conflict.Reason switch
        {
            ConflictReason.Superseded => "a primary accepted a write that the node had not seen",
            ConflictReason.LaterWrite => "another detached write is newer",
            _ => "the node was disconnected for so long that the key may have been deleted meanwhile",
        };
        return $"{KeyText.Display(conflict.Key.Span)}: {why}\n"
            + $"  lost  {(conflict.IsDeletion ? "a deletion" : ValueText(conflict.Value.Span))}\n        {names[conflict.Node]}, {WrittenAt(conflict)}\n"
            + $"  now   {(now.Found ? ValueText(now.Value.Span) : "no record")}\n"
            + (now.Revision.IsNone ? "" : $"        {now.Revision}{(conflict.IsWinner(now) ? "" : ", newer than the write that won")}\n");
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "A fast write that was discarded in a conflict with another write to its key.",
        optional:
        [
            new("value", Shape.Bytes.OrNull(), "show only: the discarded value; null for a deletion"),
            new("present", Shape.Bytes.OrNull(), "show only: the current value; null if the key does not exist"),
        ]);

    private static string WordOf(ConflictReason reason) => reason switch
    {
        ConflictReason.Superseded => "superseded",
        ConflictReason.LaterWrite => "later_write",
        ConflictReason.BelowFloor => "below_floor",
        _ => "replaces_too_much",
    };

    private static string WrittenAt(Conflict conflict) => DocumentWriter.MomentText(WireRevision.MsOf(conflict.Ticks));

    private static string ValueText(ReadOnlySpan<byte> value) =>
        value.Length <= MaxShownBytes ? KeyText.Display(value) : $"{KeyText.Display(value[..MaxShownBytes])}... ({HumanText.Bytes((ulong)value.Length)})";
}
