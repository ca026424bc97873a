using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>What a run of `snapshot copy` has done.</summary>
internal sealed record CopyDocument(int Files, long Bytes, List<string> Deleted, List<string> Problems)
{
    public const string Schema = "kvd.snapshot-copy/1";

    private static readonly Fields<CopyDocument> s_fields = new Fields<CopyDocument>()
        .Add("files", Shape.Integer, copy => copy.Files, "number of uploaded files")
        .Add("file_bytes", Shape.Count, copy => copy.Bytes, "their size")
        .Add("deleted_snapshots", Shape.Texts, copy => copy.Deleted,
            "names of the snapshots that --keep has deleted from the remote, with their increments")
        .Add("problems", Shape.Texts, copy => copy.Problems,
            "human-readable: why older chains are not completely copied");

    /// <summary>Whether the remote has refused a deletion of --keep. A warning has said why.</summary>
    public bool HasSurplus { get; init; }

    public DocumentWriter Json() => s_fields.Json(Schema, this);

    public string Text() =>
        (Files == 0 ? "The remote has the newest restore point already.\n"
            : $"Copied {HumanText.Count(Files)} {(Files == 1 ? "file" : "files")}, {HumanText.Bytes((ulong)Bytes)}.\n")
        + string.Concat(Deleted.Select(name => $"Deleted {name} and its increments from the remote.\n"))
        + string.Concat(Problems.Select(why => $"An older chain is incomplete: {RawArguments.Printable(why)}\n"));

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "A copy of backups to a remote.");
}
