using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>Files of a few kilobytes that are replaced as a whole.</summary>
internal static class SmallFile
{
    /// <summary>Far more than the cluster file of the largest cluster.</summary>
    private const int MaxBytes = 64 << 20;

    /// <summary>
    /// Writes a new file next to the old one, syncs it, renames it, and syncs the directory. After a power cut, either the old or the new one is
    /// there.
    /// </summary>
    public static void Replace(IFileSystem fileSystem, string path, ReadOnlySpan<byte> bytes)
    {
        var temporary = path + ".tmp";
        if (fileSystem.FileExists(temporary)) fileSystem.Delete(temporary);
        using (var file = fileSystem.Open(temporary, FileOpenMode.CreateNew))
        {
            file.Write(0, bytes);
            file.DataSync();
        }

        fileSystem.Rename(temporary, path);
        fileSystem.SyncDirectory(Path.GetDirectoryName(path)!);
    }

    /// <summary>Overwrites a file of the same size, and syncs it. That spares the file system's journal, but a power cut may tear it.</summary>
    public static void Overwrite(IFileSystem fileSystem, string path, ReadOnlySpan<byte> bytes)
    {
        using var file = fileSystem.Open(path, FileOpenMode.ReadWrite);
        file.Write(0, bytes);
        file.DataSync();
    }

    /// <summary>Of a file that is too large to be ours, only the beginning is read. Its checksum then fails, as with any other corruption.</summary>
    public static byte[] Read(IFileSystem fileSystem, string path, int maxBytes = MaxBytes)
    {
        using var file = fileSystem.Open(path, FileOpenMode.Read);
        var bytes = new byte[Math.Min(file.Length, maxBytes)];
        file.Read(0, bytes);
        return bytes;
    }

    /// <summary>Writes the checksum of all before into the last 8 bytes.</summary>
    public static byte[] Seal(byte[] bytes)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(^8..), StableHash.Of(bytes.AsSpan(..^8)));
        return bytes;
    }

    /// <summary>Whether the bytes begin with this magic and were sealed.</summary>
    public static bool IsIntact(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> magic) =>
        bytes.Length >= magic.Length + 8 && bytes.StartsWith(magic) && BinaryPrimitives.ReadUInt64LittleEndian(bytes[^8..]) == StableHash.Of(bytes[..^8]);
}
