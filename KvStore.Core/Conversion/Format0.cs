using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Storage;

namespace KvStore.Core.Conversion;

/// <summary>Recognizes data directories of format 0, which commit f1293fbd wrote (docs/reference/storage-format.md, 'Format 0').</summary>
internal static class Format0
{
    internal const string IdentityName = "identity";
    private const int IdentityBytes = 40;

    /// <summary>Whether the directory has format 0. Either of its two small files proves that, so one of them may be corrupt.</summary>
    /// <exception cref="DiskException">A file cannot be read.</exception>
    public static bool Wrote(IFileSystem fs, string directory) =>
        TryDecodeIdentity(Content(fs, directory, IdentityName)) is not null || HasCluster(fs, directory);

    /// <summary>Whether the node was a member of a cluster of format 0. Only then can it have records.</summary>
    /// <exception cref="DiskException">The file cannot be read.</exception>
    public static bool HasCluster(IFileSystem fs, string directory) => Format0Topology.TryDecode(Content(fs, directory, Format0Topology.FileName)) is not null;

    /// <summary>Returns the incarnation in an identity file of format 0, or null if the bytes are not such a file.</summary>
    internal static ulong? TryDecodeIdentity(ReadOnlySpan<byte> bytes) =>
        bytes.Length == IdentityBytes && SmallFile.IsIntact(bytes, "KVDIDENT"u8) ? BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]) : null;

    /// <summary>Empty if the file does not exist.</summary>
    internal static byte[] Content(IFileSystem fs, string directory, string name)
    {
        var path = Path.Combine(directory, name);
        return fs.FileExists(path) ? SmallFile.Read(fs, path) : [];
    }
}
