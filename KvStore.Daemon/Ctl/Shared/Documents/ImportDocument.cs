using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>What an import did. The fields are explained in the schema.</summary>
internal sealed record ImportDocument(long Written, long Kept, long Expired = 0, long Leased = 0, long Flagged = 0)
{
    public const string Schema = "kvd.import/1";

    private static readonly Fields<ImportDocument> s_fields = new Fields<ImportDocument>()
        .Add("changed", Shape.Flag, import => import.Written > 0,
            "whether a record was written, even with the value that it had")
        .Add("written", Shape.Count, import => import.Written, "records that were written")
        .Add("kept", Shape.Count, import => import.Kept,
            "with --if-absent, or for a keys-only export of etcd: records skipped because their keys exist")
        .Add("expired", Shape.Count, import => import.Expired, "records skipped because they have expired")
        .Add("leased", Shape.Count, import => import.Leased,
            "keys skipped because they have a lease, in etcd or in the output of a scan")
        .Add("flags_dropped", Shape.Count, import => import.Flagged,
            "records of Consul whose flags were not 0; kvd stores no flags")
        .Add("least_etcd_revision", Shape.Count.OrNull(), import => import.EtcdRevision,
            "from etcd into {etcd}: a lower bound of kvd's etcd revision afterwards; null if revisions may have gone "
            + "back")
        .Add("surplus", Shape.Count.OrNull(), import => import.Surplus,
            "from etcd into {etcd}: keys under the prefix that the input lacks; null if they were not counted")
        .Add("change_id", Shape.Text.OrNull(), import => import.ChangeId, CommandDocument.IdMeaning);

    public string? ChangeId { get; init; }

    public long? EtcdRevision { get; init; }

    public long? Surplus { get; init; }

    public DocumentWriter Json() => s_fields.Json(Schema, this);

    public string Text() =>
        $"Records written: {HumanText.Count(Written)}{(Kept == 0 ? "" : $"; existing keys skipped: {HumanText.Count(Kept)}")}.\n"
        + Line("Records skipped because they have expired", Expired)
        + Line("Keys skipped because they have a lease", Leased)
        + Line("Records that lost their Consul flags", Flagged)
        + (EtcdRevision is { } revision ? $"The etcd revision is now at least {revision}.\n" : "");

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "A completed import.");

    private static string Line(string what, long count) => count == 0 ? "" : $"{what}: {HumanText.Count(count)}.\n";
}
