using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>ETags. That of a record is its revision.</summary>
internal static class EntityTag
{
    /// <summary>The tag of a key without a record, so that a client can wait for one, or write only if there still is none.</summary>
    public const string Absent = "absent";

    public static (string, string?) Header(string tag) => ("ETag", $"\"{tag}\"");

    public static (string, string?) Header(in WireRevision revision) => Header(revision.ToString());

    /// <summary>Shell scripts leave the quotes out, and a proxy that compresses marks the tag as weak.</summary>
    public static string Unquoted(string tag) => (tag.StartsWith("W/", StringComparison.Ordinal) ? tag[2..] : tag).Trim('"');

    /// <summary>Whether an If-None-Match field has a tag.</summary>
    public static bool IsIn(string tag, string field) =>
        field == "*" ? tag != Absent : Array.Exists(field.Split(',', StringSplitOptions.TrimEntries), listed => Unquoted(listed) == tag);
}
