using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>Tells a data directory from its clones, and remembers that a clone has not been admitted yet.</summary>
/// <remarks>
/// File <c>origin</c>, little-endian: 8 bytes "KVDORIGN", u64 stamp, u64 unadmitted, u64 recovered LSN, u64 starts, u64 XXH3-64 of all before.
/// </remarks>
/// <param name="Stamp">A property of the directory that copying changes. 0 if the file system has none.</param>
/// <param name="Starts">The number of the start that wrote the file. If the identity counts more, a release that ignores the file has run since.</param>
/// <param name="Unadmitted">The incarnation that runs on a cloned directory and has not been admitted. 0 if there is none.</param>
/// <param name="Recovered">The last LSN in the WAL of the clone. What the node writes while it waits must not hide what the clone lacks.</param>
internal sealed record OriginFile(ulong Stamp, ulong Starts, ulong Unadmitted = 0, Lsn? Recovered = null)
{
    public const string FileName = "origin";
    private const int Size = 48;
    private const ulong NoLsn = ulong.MaxValue;

    /// <summary>Null if the file is missing or corrupt. Earlier releases do not write it.</summary>
    /// <exception cref="DiskException">The file cannot be read.</exception>
    public static OriginFile? Read(IFileSystem files, string directory)
    {
        var path = Path.Combine(directory, FileName);
        var bytes = files.FileExists(path) ? SmallFile.Read(files, path) : [];
        if (bytes.Length != Size || !SmallFile.IsIntact(bytes, "KVDORIGN"u8)) return null;
        return new OriginFile(Field(1), Field(4), Field(2), Field(3) == NoLsn ? null : new Lsn(Field(3)));

        ulong Field(int number) => BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(number * 8));
    }

    /// <summary>Durable when the call returns.</summary>
    public void Write(IFileSystem files, string directory) => SmallFile.Replace(files, Path.Combine(directory, FileName), Encode());

    internal byte[] Encode()
    {
        var bytes = new byte[Size];
        "KVDORIGN"u8.CopyTo(bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), Stamp);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), Unadmitted);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(24), Recovered?.Value ?? NoLsn);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(32), Starts);
        return SmallFile.Seal(bytes);
    }
}
