using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>ETags. That of a record is its revision.</summary>
internal static class EntityTag
{
    /// <summary>The tag of a key without a record, so that a client can wait for one, or write only if there still is none.</summary>
    public const string Absent = "absent";

    public static (string, string?) Header(string tag) => ("ETag", $"\"{tag}\"");

    public static (string, string?) Header(in WireRevision revision) => Header(revision.ToString());

    public static string Of(in ReadResult record) => record.Found ? record.Revision.ToString() : Absent;

    /// <summary>
    /// Scripts leave the quotes out. A proxy that compresses marks the tag as weak, or adds a suffix.
    /// </summary>
    public static string Unquoted(string tag)
    {
        tag = (tag.StartsWith("W/", StringComparison.Ordinal) ? tag[2..] : tag).Trim('"');
        while (tag.LastIndexOf('-') is > 0 and var dash && tag[dash..] is "-gzip" or "-br" or "-zstd" or "-deflate")
            tag = tag[..dash].TrimEnd('-', '"');
        return tag;
    }

    public static string[] ListOf(string field) =>
        field.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns the unquoted tags of an If-Match or If-None-Match field.</summary>
    public static string[] TagsOf(string field) => Array.ConvertAll(ListOf(field), Unquoted);

    /// <summary>Whether the tags of such a field match a tag.</summary>
    /// <param name="orVersion">Whether a record's version counts as well.</param>
    public static bool IsIn(string tag, string[] tags, bool orVersion = false) =>
        tags.Contains(tag) || (tag != Absent && tags.Contains("*")) || (orVersion && tags.Contains(tag.Split('@')[0]));
}
