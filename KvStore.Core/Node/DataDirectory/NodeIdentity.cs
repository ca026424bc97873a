using System.Buffers.Binary;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>The identity of a data directory: an incarnation, drawn when it was made, and the boot number of its present start.</summary>
/// <remarks>
/// File <c>identity</c>, little-endian: 8 bytes "KVDIDENT", u32 format of the data directory, u32 flags, 16 bytes release that reads this format,
/// u64 incarnation, u64 boot, u64 XXH3-64 of all before. In every format the file begins with these 32 bytes and ends with the checksum.
/// </remarks>
/// <param name="Incarnation">A cloned directory has the same incarnation as its original.</param>
/// <param name="Boot">The upper half counts the starts. The lower half is random, so that a start of a clone differs from one of the original.</param>
/// <param name="HasData">Flag 1: this node has had a WAL and a store. If they are missing, so are its votes, and it must not start like a new node.</param>
/// <param name="HasForgotten">
/// Flag 2: this node has lost acknowledged state. Another member remembers votes or entries of it that were not in its WAL, and later starts will lack them
/// too.
/// </param>
internal sealed record NodeIdentity(ulong Incarnation, ulong Boot, bool HasData = false, bool HasForgotten = false)
{
    public const string FileName = "identity";
    private const int HeadSize = 32;
    private const int Size = 56;
    private const int StartsShift = 32;

    /// <summary>How often a node has started on the directory.</summary>
    public ulong Starts => StartsOf(Boot);

    /// <summary>Which start of its directory a boot number belongs to.</summary>
    public static ulong StartsOf(ulong boot) => boot >> StartsShift;

    /// <summary>
    /// Reads the identity and gives it the boot number of a new start. An empty directory gets a new identity. Durable when the call returns.
    /// </summary>
    /// <exception cref="CorruptionException">The file is corrupt. The directory must not be used, because it may belong to another node.</exception>
    /// <exception cref="NewerReleaseException">A newer release wrote the directory.</exception>
    public static NodeIdentity Open(IFileSystem fileSystem, string directory, Prng random)
    {
        fileSystem.CreateDirectory(directory);
        var path = Path.Combine(directory, FileName);
        var identity = fileSystem.FileExists(path)
            ? Read(fileSystem, path)
            : new NodeIdentity(random.NextUInt64() | 1, 0);
        identity = identity with { Boot = ((identity.Starts + 1) << StartsShift) | (uint)random.NextUInt64() };
        identity.Write(fileSystem, path);
        return identity;
    }

    /// <summary>
    /// Draws another incarnation, for a node that is about to join a cluster: hosts are cloned with what is on their disks. Durable when the call returns.
    /// </summary>
    public NodeIdentity WithNewIncarnation(IFileSystem fileSystem, string directory, Prng random)
    {
        if (HasData) throw new InvalidOperationException("a member keeps its incarnation as long as it has its data");
        var drawn = this with { Incarnation = random.NextUInt64() | 1 };
        drawn.Write(fileSystem, Path.Combine(directory, FileName));
        return drawn;
    }

    /// <summary>Notes that WAL and store exist and are durable. Call this before the node sends anything that depends on them.</summary>
    public NodeIdentity WithData(IFileSystem fileSystem, string directory) => HasData ? this : (this with { HasData = true }).Kept(fileSystem, directory);

    /// <summary>Notes that the node has lost acknowledged state, so that it never votes with this directory again.</summary>
    public NodeIdentity MarkStateLost(IFileSystem fileSystem, string directory) => (this with { HasForgotten = true }).Kept(fileSystem, directory);

    /// <summary>Stores the identity of the new member that replaces this one, and has no data yet.</summary>
    public NodeIdentity Successor(IFileSystem fileSystem, string directory, ulong incarnation) =>
        new NodeIdentity(incarnation, Boot).Kept(fileSystem, directory);

    private NodeIdentity Kept(IFileSystem fileSystem, string directory)
    {
        Write(fileSystem, Path.Combine(directory, FileName));
        return this;
    }

    private void Write(IFileSystem fileSystem, string path)
    {
        var bytes = new byte[Size];
        "KVDIDENT"u8.CopyTo(bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(8), DataFormat.Number);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(12), (HasData ? 1u : 0) | (HasForgotten ? 2u : 0));
        Encoding.ASCII.GetBytes(DataFormat.Release, bytes.AsSpan(16, 16));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(HeadSize), Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(HeadSize + 8), Boot);
        SmallFile.Replace(fileSystem, path, SmallFile.Seal(bytes));
    }

    public static bool Exists(IFileSystem fileSystem, string directory) => fileSystem.FileExists(Path.Combine(directory, FileName));

    /// <summary>Reads the file, and changes nothing.</summary>
    /// <exception cref="CorruptionException">It is corrupt.</exception>
    public static NodeIdentity Peek(IFileSystem fileSystem, string directory) => Read(fileSystem, Path.Combine(directory, FileName));

    private static NodeIdentity Read(IFileSystem fileSystem, string path)
    {
        var bytes = SmallFile.Read(fileSystem, path);
        if (bytes.Length < HeadSize + 8 || !SmallFile.IsIntact(bytes, "KVDIDENT"u8))
            throw new CorruptionException(path, 0, "not an identity file, or its checksum does not match");
        if (BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(8)) is var format && format > DataFormat.Number)
        {
            throw new NewerReleaseException(
                $"{Path.GetDirectoryName(path)} has data format {format}, and this release reads format {DataFormat.Number}: "
                    + $"install kvd {Encoding.ASCII.GetString(bytes, 16, 16).TrimEnd('\0')} or newer");
        }

        if (bytes.Length != Size || format == 0) throw new CorruptionException(path, 8, $"not an identity of data format {format}");
        var flags = BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(12));
        return new NodeIdentity(
            BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(HeadSize)), BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(HeadSize + 8)),
            (flags & 1) != 0, (flags & 2) != 0);
    }
}
