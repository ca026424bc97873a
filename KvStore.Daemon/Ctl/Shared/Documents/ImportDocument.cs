using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>What an import did. The fields are explained in the schema.</summary>
internal sealed record ImportDocument(long Written, long Kept, long Expired = 0, long Leased = 0, long Flagged = 0)
{
    public const string Schema = "kvd.import/1";

    public DocumentWriter Json() => new DocumentWriter(Schema, ok: true)
        .Wide("written", (ulong)Written)
        .Wide("kept", (ulong)Kept)
        .Wide("expired", (ulong)Expired)
        .Wide("leased", (ulong)Leased)
        .Wide("flags_dropped", (ulong)Flagged);

    public string Text() =>
        $"Records written: {HumanText.Count(Written)}{(Kept == 0 ? "" : $"; existing keys skipped: {HumanText.Count(Kept)}")}.\n"
        + Line("Records skipped because they have expired", Expired)
        + Line("Keys skipped because they have a lease", Leased)
        + Line("Records that lost their Consul flags", Flagged);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A completed import.",
        [
            new("written", Shape.Wide, "records that were written"),
            new("kept", Shape.Wide, "with --if-absent, or from etcd without values: records skipped because their keys exist"),
            new("expired", Shape.Wide, "records skipped because they have expired"),
            new("leased", Shape.Wide, "keys skipped because they have a lease, in etcd or in the output of a scan"),
            new("flags_dropped", Shape.Wide, "records of Consul whose flags were not 0; kvd stores no flags"),
        ]);

    private static string Line(string what, long count) => count == 0 ? "" : $"{what}: {HumanText.Count(count)}.\n";
}
