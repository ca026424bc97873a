using KvStore.Core.Io;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>
/// The cluster that this node waits for, either to bootstrap it or to join it with an invitation. The file survives a restart, and another `init` or `join`
/// replaces it. It is deleted when the node has its cluster file.
/// </summary>
/// <remarks>
/// File <c>cluster.pending</c>, little-endian: 8 bytes "KVDWAITS", string address, bytes invitation, bytes key, list of strings hosts, u128 cluster id (0 =
/// not the bootstrapping node), u32 partitions, u16 size, u8 1 = secured, bytes secret, u64 XXH3-64 of all before. Strings, bytes and lists begin with a u16
/// length.
/// </remarks>
internal sealed record PendingCluster
{
    private const string FileName = "cluster.pending";

    /// <summary>"host:port" at which the others will reach this node.</summary>
    public required string Address { get; init; }

    /// <summary>The proof of the invitation, which the node sends with each join request. Empty if the node follows cluster.members.</summary>
    public required ReadOnlyMemory<byte> Invitation { get; init; }

    /// <summary>The key of the cluster. Null if it is open.</summary>
    public KeyPin? Key { get; init; }

    /// <summary>The addresses of the nodes that it asks. The first is the node that invited it, or itself if it bootstraps the cluster.</summary>
    public required IReadOnlyList<string> Hosts { get; init; }

    /// <summary>This is null unless this node bootstraps the cluster.</summary>
    public BootstrapPlan? Plan { get; init; }

    public byte[] Encode()
    {
        var buffer = new ByteBuffer();
        var wire = new WireWriter(buffer);
        wire.Bytes("KVDWAITS"u8);
        wire.String(Address);
        wire.Bytes16(Invitation.Span);
        wire.Bytes16(Key?.ToBytes());
        wire.Count(Hosts.Count);
        foreach (var host in Hosts) wire.String(host);
        wire.UInt128(Plan?.ClusterId ?? 0);
        wire.Int32(Plan?.Partitions ?? 0);
        wire.UInt16((ushort)(Plan?.Size ?? 0));
        wire.Bool(Plan?.IsSecured == true);
        wire.Bytes16(Plan is null ? default : Plan.Secret.Span);
        wire.UInt64(0); // the checksum
        wire.Complete();
        return SmallFile.Seal(buffer.Written.ToArray());
    }

    /// <summary>Null when the bytes are not such a file.</summary>
    public static PendingCluster? TryDecode(ReadOnlySpan<byte> bytes)
    {
        if (!SmallFile.IsIntact(bytes, "KVDWAITS"u8)) return null;
        try
        {
            var reader = new WireReader(bytes[8..^8]);
            var (address, invitation) = (reader.ReadString(), reader.ReadBytes16().ToArray());
            var isSecured = KeyPin.TryRead(reader.ReadBytes16(), out var key);
            var hosts = new string[reader.ReadCount(sizeof(ushort))];
            for (var i = 0; i < hosts.Length; i++) hosts[i] = reader.ReadString();
            var plan = new BootstrapPlan(reader.ReadUInt128(), reader.ReadInt32(), reader.ReadUInt16(), reader.ReadBool(), reader.ReadBytes16().ToArray());
            reader.End();
            return new PendingCluster
            {
                Address = address,
                Invitation = invitation,
                Key = isSecured ? key : null,
                Hosts = hosts,
                Plan = plan.ClusterId == 0 ? null : plan,
            };
        }
        catch (WireException)
        {
            return null;
        }
    }

    /// <summary>Returns null if this node waits for no cluster.</summary>
    /// <exception cref="CorruptionException">The file is corrupt.</exception>
    public static PendingCluster? Read(IFileSystem fileSystem, string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!fileSystem.FileExists(path)) return null;
        return TryDecode(SmallFile.Read(fileSystem, path)) ?? throw new CorruptionException(path, 0, "not a pending cluster, or its checksum does not match");
    }

    public void Write(IFileSystem fileSystem, string directory) => SmallFile.Replace(fileSystem, Path.Combine(directory, FileName), Encode());

    public static void Remove(IFileSystem fileSystem, string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!fileSystem.FileExists(path)) return;
        fileSystem.Delete(path);
        fileSystem.SyncDirectory(directory);
    }
}

/// <summary>The settings that the bootstrapping node has chosen.</summary>
/// <param name="ClusterId">A random number other than 0.</param>
/// <param name="Partitions">A power of two, 16 to 4,096.</param>
/// <param name="Size">The cluster starts when this many nodes are present, including the bootstrapping node.</param>
/// <param name="IsSecured">Whether connections are encrypted, and clients need tokens.</param>
/// <param name="Secret">The cluster's secret, from which its key is derived, and which signs the invitations.</param>
internal sealed record BootstrapPlan(UInt128 ClusterId, int Partitions, int Size, bool IsSecured, ReadOnlyMemory<byte> Secret)
{
    /// <summary>Only a static bootstrap has these. It reads them from the configuration at each start, so they are not stored.</summary>
    internal IReadOnlyList<string> PreferredZones { get; init; } = [];
}
