using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>What the detector of old copies keeps across restarts.</summary>
/// <remarks>File <c>starts</c>, little-endian: 8 bytes "KVDSTART", u16 witness, the <see cref="KnownStarts"/>, u64 XXH3-64 of all before.</remarks>
/// <param name="Witness">This node's number while it keeps its data away from the others because of an old copy. Otherwise none.</param>
internal sealed record StartsFile(KnownStarts History, NodeId Witness)
{
    public const string FileName = "starts";
    private const int HeadSize = 10;

    /// <summary>A corrupt file does not keep the node from starting, because the other members have the same history.</summary>
    /// <exception cref="DiskException">The file cannot be read.</exception>
    public static StartsFile Read(IFileSystem files, string directory, INodeLog log)
    {
        var path = Path.Combine(directory, FileName);
        if (TryRead(files, path) is { } file) return file;
        log.Warn($"{path} is corrupt: this node takes its content from the other nodes");
        return new StartsFile(KnownStarts.Empty, default);
    }

    /// <summary>Ends the quarantine of a witness, and keeps the history. Call this while no node runs in the directory.</summary>
    /// <exception cref="DiskException">The file is unchanged.</exception>
    public static void ClearWitness(IFileSystem files, string directory)
    {
        if (TryRead(files, Path.Combine(directory, FileName)) is { Witness.IsNone: false } file) (file with { Witness = default }).Write(files, directory);
    }

    /// <exception cref="DiskException">The old file is still there.</exception>
    public void Write(IFileSystem files, string directory) => SmallFile.Replace(files, Path.Combine(directory, FileName), Encode());

    internal byte[] Encode()
    {
        var body = new ByteBuffer();
        History.Encode(body);
        byte[] bytes = [.. "KVDSTART"u8, 0, 0, .. body.Written, .. new byte[8]];
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(8), Witness.Value);
        return SmallFile.Seal(bytes);
    }

    /// <summary>Returns null if the file is corrupt.</summary>
    private static StartsFile? TryRead(IFileSystem files, string path)
    {
        if (!files.FileExists(path)) return new StartsFile(KnownStarts.Empty, default);
        var bytes = SmallFile.Read(files, path);
        return bytes.Length >= HeadSize + 8 && SmallFile.IsIntact(bytes, "KVDSTART"u8)
            && PeerBody.TryRead(bytes.AsSpan(HeadSize..^8), KnownStarts.Decode, out var history)
            ? new StartsFile(history, new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(8))))
            : null;
    }
}
