using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Fields that several documents share.</summary>
internal static class RecordFields
{
    public const string EtcdRevisionName = "etcd_revision";

    public static readonly Field Key = new("key", Shape.Bytes, "the key");

    public static readonly Field LeaseField = new("lease", Shape.Hex.OrNull(), "ID of the record's lease");

    /// <param name="id">0 means none.</param>
    public static DocumentWriter Lease(this DocumentWriter document, ulong id) => document.Text("lease", id == 0 ? null : $"{id:x16}");

    public static DocumentWriter EtcdRevision(this DocumentWriter document, long? revision) => document.Number(EtcdRevisionName, revision);

    /// <summary>A key or a value that may be absent.</summary>
    public static DocumentWriter BytesOrNull(this DocumentWriter document, string name, ReadOnlyMemory<byte>? bytes) =>
        bytes is { } known ? document.Bytes(name, known.Span) : document.Text(name, null);

    /// <summary>`revision`, `version` and `timestamp`: null without a record. A write without a primary has no version.</summary>
    public static DocumentWriter Revision(this DocumentWriter document, in WireRevision revision)
    {
        if (revision.IsNone) return document.Text("revision", null).Text("version", null).Text("timestamp", null);
        return document.Text("revision", revision.ToString()).Text("version", revision.Index == 0 ? null : revision.VersionText)
            .Moment("timestamp", revision.WallMs);
    }

    public static Fields<WireRevision> RevisionFields(string meaning) => new Fields<WireRevision>()
        .Add("revision", Shape.Revision.OrNull(), revision => revision.IsNone ? null : revision.ToString(),
            $"version and timestamp of {meaning}")
        .Add("version", Shape.Version.OrNull(),
            revision => revision.IsNone || revision.Index == 0 ? null : revision.VersionText,
            "term.index in the partition's log; null for a detached write")
        .Add("timestamp", Shape.Moment.OrNull(), revision => revision.IsNone ? null : revision.WallMs,
            "when the primary accepted the write");

    /// <summary>A text that may be absent: null if it is empty.</summary>
    public static DocumentWriter Optional(this DocumentWriter document, string name, string text) => document.Text(name, text.Length > 0 ? text : null);
}
