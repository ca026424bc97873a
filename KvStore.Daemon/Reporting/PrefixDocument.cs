namespace KvStore.Daemon.Reporting;

/// <summary>The common prefix of several keys in a listing of the HTTP API.</summary>
internal static class PrefixDocument
{
    public const string Schema = "kvd.prefix/1";

    public static DocumentWriter Json(ReadOnlySpan<byte> prefix) => new DocumentWriter(Schema, ok: true).Bytes("prefix", prefix);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "In an HTTP listing with a delimiter, this line stands for all keys with one prefix.",
        [new("prefix", Shape.Bytes, "the keys' common prefix, up to and including the delimiter")]);
}
