using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>Ties the cluster time to the host's time since boot, which outlasts the process.</summary>
/// <remarks>File <c>clock</c>: 8 bytes "KVDCLOCK", u64 kernel id, i64 offset, u64 XXH3-64 of all before.</remarks>
internal sealed record ClockFile(ulong KernelId, long OffsetMs)
{
    public const string FileName = "clock";
    private const int Size = 32;

    /// <summary>Returns null if the file is missing or corrupt.</summary>
    /// <exception cref="DiskException">The file cannot be read.</exception>
    public static ClockFile? Read(IFileSystem files, string directory)
    {
        var path = Path.Combine(directory, FileName);
        ReadOnlySpan<byte> bytes = files.FileExists(path) ? SmallFile.Read(files, path) : [];
        if (bytes.Length != Size || !SmallFile.IsIntact(bytes, "KVDCLOCK"u8)) return null;
        var kernelId = BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]);
        return new ClockFile(kernelId, BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]));
    }

    /// <exception cref="DiskException">The old file is still there.</exception>
    public void Write(IFileSystem files, string directory) =>
        SmallFile.Replace(files, Path.Combine(directory, FileName), Encode());

    internal byte[] Encode()
    {
        byte[] bytes = [.. "KVDCLOCK"u8, .. new byte[Size - 8]];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), KernelId);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(16), OffsetMs);
        return SmallFile.Seal(bytes);
    }
}
