using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Links;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>
/// What a node knows about its cluster, and keeps on disk: the topology document, and the secret that members use to prove themselves.
/// </summary>
/// <remarks>
/// File <c>cluster</c>, little-endian: 8 bytes "KVDCLSTR", u32 format 1, u32 n, 32 bytes secret, n bytes topology document, u64 XXH3-64 of all before.
/// </remarks>
/// <param name="Topology">The newest document that the node has seen.</param>
/// <param name="BootstrapSecret">Counts until the cluster changes its key for the first time. From then on, the document has the secrets.</param>
public sealed record ClusterFile(Topology Topology, ReadOnlyMemory<byte> BootstrapSecret)
{
    public const int SecretBytes = 32;

    private const string UsualName = "cluster";
    private const int HeadSize = 16;
    private KeyRing? _keys;

    /// <summary>Of those that know each other by them. The last one is the newest; while the cluster changes its key, the one before counts, too.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Secrets => Topology.Secrets.IsEmpty ? [BootstrapSecret] : Topology.Secrets;

    public ReadOnlyMemory<byte> Secret => Secrets[^1];

    /// <summary>By these, everybody knows a node of the cluster.</summary>
    public IReadOnlyList<TlsKey> Keys
    {
        get
        {
            if (Volatile.Read(ref _keys) is not { } known || known.Of != Topology.Secrets)
                Volatile.Write(ref _keys, known = new KeyRing(Topology.Secrets, [.. Secrets.Select(secret => TlsKey.Of(secret.Span))]));
            return known.Keys;
        }
    }

    /// <summary>By what members, and operators on their hosts, get into all nodes. Null if the cluster is open: then nobody asks.</summary>
    public Credentials? Credentials => Topology.IsSecured ? Pass : null;

    /// <summary>The same, whether the cluster is secured or not: it may be by now, and this node has not heard of it.</summary>
    public Credentials Pass => CredentialsWith(secret => HMACSHA256.HashData(secret.Span, "kvd members"u8))!;

    /// <summary>The same for who only asks which node runs somewhere: the key tells whether it is one of the cluster.</summary>
    public Credentials? Handshake => Topology.IsSecured ? Introduction : null;

    /// <summary>The same, whether the cluster is secured or not: it may be by now, and this node has not heard of it.</summary>
    public Credentials Introduction => CredentialsWith(_ => default)!;

    /// <summary>Those by which members know each other. Clients may still know an older one.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> MemberSecrets => Topology.IsOldKeyForClients ? [Secret] : Secrets;

    /// <summary>Whether members still speak on a connection with this key.</summary>
    public bool Takes(KeyPin key) => !Topology.IsSecured || Introduction.For(key) is not null;

    /// <summary>
    /// What two members prove on a connection with this key that they know. The key is a part of it, so that nobody between them can use their proofs on
    /// connections of his own.
    /// </summary>
    public ReadOnlySpan<byte> ProofSecret(KeyPin key)
    {
        if (key == default) return Secrets[0].Span;
        var known = Keys.Count - 1;
        while (known > 0 && Keys[known].Pin != key) known--;
        return HMACSHA256.HashData(Secrets[known].Span, key.ToBytes());
    }

    /// <summary>Null when the file does not exist.</summary>
    /// <exception cref="CorruptionException">The file is damaged.</exception>
    /// <exception cref="NewerReleaseException">A newer release wrote something that this one does not know.</exception>
    public static ClusterFile? Read(IFileSystem fileSystem, string directory, string name = UsualName)
    {
        var path = Path.Combine(directory, name);
        if (!fileSystem.FileExists(path)) return null;
        try
        {
            return Decode(SmallFile.Read(fileSystem, path));
        }
        catch (TopologyException e)
        {
            throw e.IsOfNewerRelease ? new NewerReleaseException($"{path}: {e.Message}") : new CorruptionException(path, 0, e.Message);
        }
    }

    /// <summary>Null when the bytes are not a cluster file that this release can read.</summary>
    public static ClusterFile? TryDecode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return Decode(bytes);
        }
        catch (TopologyException)
        {
            return null;
        }
    }

    private static ClusterFile Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeadSize + SecretBytes + 8 || !SmallFile.IsIntact(bytes, "KVDCLSTR"u8)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[8..]) != 1
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[12..]) != (uint)(bytes.Length - HeadSize - SecretBytes - 8))
            throw new TopologyException("not a cluster file of format 1, or its checksum does not match");
        return new ClusterFile(Topology.Decode(bytes[(HeadSize + SecretBytes)..^8]), bytes.Slice(HeadSize, SecretBytes).ToArray());
    }

    public byte[] Encode()
    {
        var topology = Topology.Encode();
        var bytes = new byte[HeadSize + SecretBytes + topology.Length + 8];
        "KVDCLSTR"u8.CopyTo(bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(8), 1);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(12), (uint)topology.Length);
        BootstrapSecret.Span.CopyTo(bytes.AsSpan(HeadSize));
        topology.CopyTo(bytes.AsSpan(HeadSize + SecretBytes));
        return SmallFile.Seal(bytes);
    }

    /// <summary>Writes the file durably. From then on, the node is a member of this cluster and of no other.</summary>
    public void Write(IFileSystem fileSystem, string directory, string name = UsualName) => SmallFile.Replace(fileSystem, Path.Combine(directory, name), Encode());

    private Credentials? CredentialsWith(Func<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> show)
    {
        Credentials? all = null;
        foreach (var (key, secret) in Keys.Zip(Secrets).Skip(Topology.IsOldKeyForClients ? 1 : 0)) all = new Credentials(key.Pin, show(secret)) { Older = all };
        return all;
    }

    /// <param name="Of">The secrets for which they were made.</param>
    private sealed record KeyRing(ImmutableArray<ReadOnlyMemory<byte>> Of, IReadOnlyList<TlsKey> Keys);
}
