using System.IO.Compression;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Recognises compressed and encrypted input, and the snapshots of other stores, by its first bytes.</summary>
internal static class FileSignature
{
    /// <summary>Says what the input is, and how to unpack it. Null for any other input.</summary>
    public static string? RefusalOf(ReadOnlySpan<byte> start) => start switch
    {
        _ when BeginsConsulSnapshot(start) => Foreign("Consul", "consul kv export"),
        { Length: >= 20 } when start[16..] is [0xED, 0xDA, 0x0C, 0xED, ..] =>
            Foreign("etcd", "etcdctl get --prefix \"\" -w json"),
        _ when start.StartsWith("REDIS00"u8) || start.StartsWith("VALKEY0"u8) =>
            "the input is a snapshot of Valkey or Redis, which kvctl cannot read. Read the keys with "
            + "'valkey-cli --scan' and GET, and give 'kvctl import' their names and values",
        [0x1F, 0x8B, ..] => Packed("compressed with gzip", "zcat"),
        [0x28, 0xB5, 0x2F, 0xFD, ..] => Packed("compressed with zstd", "zstdcat"),
        [0xFD, 0x37, 0x7A, 0x58, ..] => Packed("compressed with xz", "xzcat"),
        [0x42, 0x5A, 0x68, _, ..] => Packed("compressed with bzip2", "bzcat"),
        [0x04, 0x22, 0x4D, 0x18, ..] => Packed("compressed with lz4", "lz4cat"),
        [0x50, 0x4B, 0x03, 0x04, ..] => Packed("a zip archive", "unzip -p"),
        { Length: > 262 } when start[256..].StartsWith("\0ustar"u8) => Packed("a tar archive", "tar -xOf"),
        _ when start.StartsWith("age-encryption"u8) || start.StartsWith("-----BEGIN AGE"u8) =>
            Packed("encrypted with age", "age -d -i KEY"),
        _ when start.StartsWith("Salted__"u8) || start.StartsWith("U2FsdGVkX1"u8) =>
            Packed("encrypted with OpenSSL", "openssl enc -d OPTIONS -in"),
        _ when start.StartsWith("-----BEGIN PGP MESSAGE"u8) || IsSessionKeyPacket(start) =>
            Packed("encrypted with OpenPGP", "gpg -d"),
        _ => null,
    };

    /// <summary>It is a tar archive that begins with the file meta.json, in gzip.</summary>
    private static bool BeginsConsulSnapshot(ReadOnlySpan<byte> start)
    {
        var name = "meta.json\0"u8;
        if (start is not [0x1F, 0x8B, ..]) return start.StartsWith(name);
        try
        {
            using var archive = new GZipStream(new MemoryStream(start.ToArray()), CompressionMode.Decompress);
            Span<byte> first = stackalloc byte[name.Length];
            return first[..archive.ReadAtLeast(first, first.Length, throwOnEndOfStream: false)].SequenceEqual(name);
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    private static string Foreign(string store, string export) =>
        $"the input is a snapshot of {store}, which only {store} can restore. "
        + $"Pipe the output of '{export}' into 'kvctl import -'";

    /// <summary>An OpenPGP packet of type 1 or 3: its tag, one or two bytes of length, and a version.</summary>
    private static bool IsSessionKeyPacket(ReadOnlySpan<byte> start) =>
        start is [0x84 or 0x8C or 0xC1 or 0xC3, _, >= 3 and <= 6, ..] or [0x85 or 0xC1, _, _, 3 or 6, ..];

    private static string Packed(string what, string command) =>
        $"the input is {what}: pipe the output of '{command} FILE' into kvctl, and give - as the file";
}
